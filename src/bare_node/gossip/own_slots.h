// OwnSlots takes and gives away slots without an election.

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_OWN_SLOTS_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_OWN_SLOTS_H_

#include "absl/status/status.h"
#include "bare_node/own_shard.h"
#include "membership/links.h"
#include "membership/part.h"

namespace clusterkit {

class Voters;
class Claims;

class OwnSlots : private Part {
 public:
  OwnSlots(const BareParts& parts, Voters& voters, Claims& claims);

  absl::Status Add(const SlotSet& slots);
  absl::Status Remove(const SlotSet& slots);
  absl::Status CompleteImport(const SlotSet& slots);
  absl::Status Bind(const SlotSet& slots, const NodeId& owner);
  absl::Status FinishImport(const SlotSet& slots);
  void TakeDue();
  void OnMoveStep(Link& link, const Header& header, const SlotMoveStep& step);

 private:
  enum class Save : uint8_t { kFirst, kSoon };
  void Take(const SlotSet& slots, Save save = Save::kFirst);
  void Give(const SlotSet& slots, const NodeId& to);
  bool MayTake();

  OwnShard& shard_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  EffectRunner& effects_;
  OwnRole& role_;
  SlotTransfers& moves_;
  Voters& voters_;
  Claims& claims_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_OWN_SLOTS_H_
