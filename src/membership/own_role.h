// OwnRole alone changes this node's role, shard, term and config epoch.

#ifndef CLUSTERKIT_MEMBERSHIP_OWN_ROLE_H_
#define CLUSTERKIT_MEMBERSHIP_OWN_ROLE_H_

#include <memory>
#include <optional>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "clusterkit/node_status.h"
#include "membership/part.h"

namespace clusterkit {

class OwnRole : private Part {
 public:
  explicit OwnRole(const Parts& parts);

  void BecomeReplica(const NodeId& primary, RoleChanged::Cause cause);
  // A message shows that this node has to follow `primary`. The node does so in FollowIfDue(), when
  // the message has been handled.
  void FollowSoon(const NodeId& primary, RoleChanged::Cause cause) {
    if (!due_) due_ = {primary, cause};
  }
  bool must_follow() const { return due_.has_value(); }
  void FollowIfDue();
  // The caller binds the slots first. `term` is zero in a shard without safe writes.
  void BecomePrimary(Epoch config_epoch, Epoch term);
  // The term is durable before the host confirms anything under it.
  void SetTerm(Epoch term);
  void SetConfigEpoch(Epoch epoch, ConfigEpochChanged::Cause cause, std::optional<NodeId> other);
  // A replica learns the name of its primary's shard.
  void RenameShard(const ShardId& shard);
  // Moves this primary, with its slots and its data, into a new shard that has no term yet.
  void FoundShard();
  // Forgets all peers and slots, and becomes an empty primary. `between` runs when the table is
  // new, before anything follows from the new role.
  void Reset(ResetMode mode, absl::FunctionRef<void()> between);
  absl::Status CheckMayOwnSlots() const;

 private:
  void Begin(bool data_kept, SlotMigrationChanged::Cause cause);

  Process& process_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  const std::unique_ptr<Protocol>& protocol_;
  std::optional<std::pair<NodeId, RoleChanged::Cause>> due_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_OWN_ROLE_H_
