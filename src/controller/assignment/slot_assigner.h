// Assignment: how the controller shares the slots of a group among its members.
//
// The metadata has one shard for each member, which holds the slots that the member owns. The
// controller computes each member's fair share from the weights or the load (shares.h), and moves
// as few slots as it can. A slot never goes straight from one owner to the next. The controller
// first asks the owner to release it, which is a revocation. If the owner has failed or stalls, the
// controller instead takes the slot away and waits until the owner's lease has ended, which is a
// fence; a program can turn that wait off. The slot then goes to its next owner, with a greater
// epoch, from which that owner derives its fencing token.

#ifndef CLUSTERKIT_CONTROLLER_ASSIGNMENT_SLOT_ASSIGNER_H_
#define CLUSTERKIT_CONTROLLER_ASSIGNMENT_SLOT_ASSIGNER_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/time/time.h"
#include "clusterkit/time.h"
#include "controller/assignment/load_estimate.h"
#include "controller/assignment/shares.h"
#include "controller/failover/replica_reports.h"
#include "controller/node_health.h"
#include "controller/proposal.h"
#include "health/owner_watch.h"
#include "membership/part.h"
#include "metadata/store.h"
#include "slots/partitions.h"

namespace clusterkit::metadata {

// TokenBase is the controller's part that keeps the tokens of a group above all earlier ones.
//
// The metadata alone cannot: it may have been restored from a snapshot, and a second group may have
// given out tokens. So each new controller catches up with the members' clocks, and takes over what
// members bring from other groups.
class TokenBase : private Part {
 public:
  TokenBase(const Parts& parts, const MetadataStore& metadata)
      : Part(parts), parts_(parts), metadata_(metadata) {}

  // This node has just become the controller.
  void Restart() { caught_up_ = false; }
  // Returns false while no token may be given out.
  bool Advance(HeardFrom reached, Proposal& proposal);

 private:
  bool CatchUp(Proposal& proposal);

  const Parts& parts_;
  const MetadataStore& metadata_;
  const Instant began_ = now_;
  bool caught_up_ = false;
};

// When the controller of a group waits before it takes slots from members for a newcomer.
//
// In a rollout, the next member leaves soon after a newcomer is ready. If the newcomer has no slots
// by then, it gets those of the leaver whole, and they move once instead of by way of the others.
// Only a planned departure shows that a rollout may be under way. So a group that merely grows, or
// replaces a dead member, shares its slots at once. Slots without an owner never wait.
class RolloutWatch {
 public:
  // These are multiples of node_timeout.
  static constexpr int kRollout = 120;     // A departure counts for so long: pods may start slowly.
  static constexpr int kQuiet = 2;         // The wait after each change in the number of takers.
  static constexpr int kLongestWait = 12;  // Of members without slots, however often that changes.

  // This node has just become the controller, and does not know since when members wait.
  void Restart(Instant now) { changed_at_ = served_at_ = now; }
  void NoteDeparture(Instant now) { departed_at_ = changed_at_ = now; }
  void NoteTakers(const std::vector<Share>& takers, Instant now) {
    if (std::exchange(takers_, takers.size()) != takers.size()) changed_at_ = now;
    if (std::ranges::none_of(takers, [](const Share& share) { return share.slots.Empty(); }))
      served_at_ = now;
  }

  bool Defers(absl::Duration node_timeout, Instant now) const {
    return now - departed_at_ < kRollout * node_timeout &&
           now - changed_at_ < kQuiet * node_timeout &&
           now - served_at_ < kLongestWait * node_timeout;
  }

 private:
  size_t takers_ = 0;
  Instant departed_at_ = Instant::InfinitePast(), changed_at_ = departed_at_;
  Instant served_at_ = departed_at_;  // When each taker last had slots.
};

// A slot goes from one member to the next only by way of being free. It becomes free when its owner
// has released it, or when a majority of the voters backs that owner no longer.
//
// Shares, plans and loads count partitions. Without partitions each slot is one.
class SlotAssigner : private Part {
 public:
  SlotAssigner(const Parts& parts, const MetadataStore& metadata, NodeHealth& health)
      : Part(parts), metadata_(metadata), health_(health) {}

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

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_CONTROLLER_ASSIGNMENT_SLOT_ASSIGNER_H_
