// SlotAssigner is the controller's part that shares the slots of a group.

#ifndef CLUSTERKIT_SRC_CORE_RECORD_SLOT_ASSIGNER_H_
#define CLUSTERKIT_SRC_CORE_RECORD_SLOT_ASSIGNER_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "core/part.h"
#include "core/record/metadata_store.h"
#include "core/record/node_health.h"
#include "engine/group/load_estimate.h"
#include "engine/group/rollout_watch.h"
#include "engine/group/shares.h"
#include "engine/health/owner_watch.h"
#include "model/partitions.h"

namespace clusterkit::record {

// A slot goes from one member to the next only by way of being free. It becomes free when its owner
// has released it, or when a majority of the voters backs that owner no longer.
//
// Shares, plans and loads count partitions. Without partitions each slot is one.
class SlotAssigner : private Part {
 public:
  SlotAssigner(const Platform& platform, const MetadataStore& metadata, NodeHealth& health)
      : Part(platform), metadata_(metadata), health_(health) {}

  // This node has just become the controller, and its timers are out of date.
  void Restart() {
    owners_.Restart();
    rollout_.Restart(now_);
  }
  void Advance(HeardFrom reached, Proposal& proposal);

 private:
  // The members that take partitions.
  struct Takers {
    std::vector<const Report*> reports;
    std::vector<Share> shares;
  };

  void EndFences(HeardFrom reached, Proposal& proposal) const;
  void Seize(const NodeId& member, const char* why, HeardFrom reached, Proposal& proposal);
  Partitions PartitionsOf(const NodeId& member) const;
  void ChoosePartitions(HeardFrom reached, const Content& content);
  void RevokeStrays(const std::vector<const Report*>& willing, Proposal& proposal) const;
  SlotLoads Loads() const;
  Takers FindTakers(const std::vector<const Report*>& willing, const Content& content) const;
  void GiveOut(const SlotSet& free, const SlotSet& coming, Takers takers, Proposal& proposal);
  void Balance(const Takers& takers, Proposal& proposal);
  void BalanceLoad(const Takers& takers, Proposal& proposal);

  const MetadataStore& metadata_;
  NodeHealth& health_;
  health::OwnerWatch owners_{options_};
  Partitions partitions_;
  RolloutWatch rollout_;
  LoadEstimate estimate_;
  Instant next_load_plan_ = Instant::InfinitePast();
  absl::btree_map<NodeId, SlotRuns> planned_;  // Who is to get what moves for its load.
  std::optional<SlotId> too_hot_;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_CORE_RECORD_SLOT_ASSIGNER_H_
