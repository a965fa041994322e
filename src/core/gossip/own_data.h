// OwnData runs the data guard, and tells the host that safe writes wait for metadata.

#ifndef CLUSTERKIT_CORE_GOSSIP_OWN_DATA_H_
#define CLUSTERKIT_CORE_GOSSIP_OWN_DATA_H_

#include "core/part.h"
#include "engine/shard/data_guard.h"

namespace clusterkit {

class Voters;

class OwnData : private Part {
 public:
  OwnData(const Platform& platform, Voters& voters);

  // `stored`: see Decider::AcceptedSet.
  void Advance(const CopySet& stored);

 private:
  void Guard(const CopySet& stored);
  void BeginHistory();

  Process& process_;
  OwnShard& shard_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  EffectRunner& effects_;
  OwnRole& role_;
  Voters& voters_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CORE_GOSSIP_OWN_DATA_H_
