// CommandQueue turns this node's commands into requests to the controller.

#ifndef CLUSTERKIT_METADATA_COMMAND_QUEUE_H_
#define CLUSTERKIT_METADATA_COMMAND_QUEUE_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "membership/part.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

class CommandQueue : private Part {
 public:
  static constexpr size_t kMostWaiting = 1024;

  CommandQueue(const Parts& parts, MetadataStore& metadata);

  enum class From : uint8_t { kOperator, kNode };  // Nobody waits for a command of the node itself.
  // ResourceExhausted: kMostWaiting. A command that is waiting already is not added again.
  absl::Status Add(MetadataCommand command, From from = From::kOperator);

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

  // `successor` has taken the last slot of this node's shard.
  void OnLastSlotTaken(const NodeId& successor) { successor_ = successor; }
  // RemoveSlots hides the slots of other shards here for a moment, as a heartbeat would bring them
  // back without metadata. Returns whether that moment has just ended.
  bool EndHiding() {
    if (now_ < hidden_until_) return false;
    hidden_until_ = Instant::InfiniteFuture();
    return true;
  }
  void OnCron();
  // Returns the command that is to be sent, if any.
  std::optional<MetadataCommand> Advance();

  // Drops this node's own commands of that kind. One that has been sent may still take effect.
  void Withdraw(MetadataCommand::Kind kind);

  void Clear() { waiting_.clear(); }

  bool Awaited() const;
  bool Has(MetadataCommand::Kind kind) const;

 private:
  struct Waiting {
    MetadataCommand command;
    From from;
    Instant until;
  };

  void EndFinished();
  void FollowSuccessor();

  Process& process_;
  OwnShard& shard_;
  OwnRole& role_;
  SlotTransfers& moves_;
  MetadataStore& metadata_;
  std::deque<Waiting> waiting_;
  SlotSet unbound_;  // An operator has removed these slots, so AddSlots may take them.
  RoleChanged::Cause move_cause_ = RoleChanged::Cause::kPrimaryReplaced;
  Instant hidden_until_ = Instant::InfiniteFuture();
  std::optional<NodeId> successor_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_COMMAND_QUEUE_H_
