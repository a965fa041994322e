// InSyncSets proposes a primary's in-sync set to all voters, and runs the data guard.

#ifndef CLUSTERKIT_CORE_GOSSIP_IN_SYNC_SETS_H_
#define CLUSTERKIT_CORE_GOSSIP_IN_SYNC_SETS_H_

#include "core/part.h"
#include "engine/shard/data_guard.h"

namespace clusterkit {

class Voters;
class Candidate;

class InSyncSets : private Part {
 public:
  InSyncSets(const Platform& platform, Voters& voters, Candidate& candidate);

  void Advance();
  void OnAnswer(const Header& header, const CopiesAnswer& answer);
  void Guard();

 private:
  DataGuard::SafeWrites SafeWritesHere();
  void BeginHistory();

  Process& process_;
  OwnShard& shard_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  EffectRunner& effects_;
  OwnRole& role_;
  Voters& voters_;
  Candidate& candidate_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CORE_GOSSIP_IN_SYNC_SETS_H_
