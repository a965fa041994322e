// SlotCommands turns a bare node's commands on slots and shards into requests to the controller.

#ifndef CLUSTERKIT_BARE_NODE_SLOT_COMMANDS_H_
#define CLUSTERKIT_BARE_NODE_SLOT_COMMANDS_H_

#include <optional>

#include "absl/status/status.h"
#include "bare_node/own_shard.h"
#include "membership/part.h"
#include "metadata/command_queue.h"

namespace clusterkit::metadata {

class SlotCommands : private Part {
 public:
  SlotCommands(const BareParts& parts, MetadataStore& metadata, CommandQueue& queue);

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

 private:
  void FollowSuccessor();

  BareNode& node_;
  OwnShard& shard_;
  OwnRole& role_;
  SlotTransfers& moves_;
  MetadataStore& metadata_;
  CommandQueue& queue_;
  SlotSet unbound_;  // An operator has removed these slots, so AddSlots may take them.
  RoleChanged::Cause move_cause_ = RoleChanged::Cause::kPrimaryReplaced;
  Instant hidden_until_ = Instant::InfiniteFuture();
  std::optional<NodeId> successor_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_BARE_NODE_SLOT_COMMANDS_H_
