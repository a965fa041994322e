// Orders turns this node's commands into requests to the controller.

#ifndef CLUSTERKIT_CORE_RECORD_ORDERS_H_
#define CLUSTERKIT_CORE_RECORD_ORDERS_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "core/part.h"
#include "core/record/metadata_store.h"

namespace clusterkit::record {

class Orders : private Part {
 public:
  static constexpr size_t kMostWaiting = 1024;

  Orders(const Platform& platform, MetadataStore& metadata);

  enum class From : uint8_t { kOperator, kNode };  // Nobody waits for an order of the node itself.
  // ResourceExhausted: kMostWaiting. An order that is waiting already is not added again.
  absl::Status Add(Order order, From from = From::kOperator);

  // See Node for each of these.
  absl::Status AddSlots(const SlotSet& slots);
  absl::Status RemoveSlots(const SlotSet& slots);
  absl::Status CompleteImport(const SlotSet& slots);
  absl::Status FinishImport(const SlotSet& slots);
  absl::Status BindSlots(const SlotSet& slots, const NodeId& owner);
  // Moves this node into the shard of `primary`, once no safe write depends on its copy.
  void Replicate(const NodeId& primary, RoleChanged::Cause cause);
  // Why this node changes its shard, if it does.
  RoleChanged::Cause move_cause() const { return move_cause_; }

  // `heir` has taken the last slot of this node's shard.
  void OnLastSlotTaken(const NodeId& heir) { heir_ = heir; }
  // RemoveSlots hides the slots of other shards here for a moment, as a heartbeat would bring them
  // back without a record. Returns whether that moment has just ended.
  bool EndHiding() {
    if (now_ < hidden_until_) return false;
    hidden_until_ = Instant::InfiniteFuture();
    return true;
  }
  void OnCron();
  // Returns the order that is to be sent, if any.
  std::optional<Order> Advance();

  // Drops this node's own orders of that kind. One that has been sent may still take effect.
  void Withdraw(Order::Kind kind);

  void Clear() { waiting_.clear(); }

  bool Awaited() const;
  bool Has(Order::Kind kind) const;

 private:
  struct Waiting {
    Order order;
    From from;
    Instant until;
  };

  void EndFinished();
  void FollowHeir();

  Process& process_;
  OwnShard& shard_;
  OwnRole& role_;
  SlotTransfers& moves_;
  MetadataStore& metadata_;
  std::deque<Waiting> waiting_;
  SlotSet unbound_;  // An operator has removed these slots, so AddSlots may take them.
  RoleChanged::Cause move_cause_ = RoleChanged::Cause::kPrimaryReplaced;
  Instant hidden_until_ = Instant::InfiniteFuture();
  std::optional<NodeId> heir_;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_CORE_RECORD_ORDERS_H_
