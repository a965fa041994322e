// The base class for your code in a member of a group. The same subclass runs in a Group, on a Node
// with your own event loop, and in the simulator. docs/writing_a_worker.md is the manual.
//
//   class Cache : public clusterkit::GroupWorker {
//    public:
//     void OnGained(const clusterkit::Grant& grant) override { Load(grant.slots, grant.token); }
//     void OnLost(const clusterkit::Grant& grant) override { Drop(grant.slots); }
//   };

#ifndef CLUSTERKIT_GROUP_WORKER_H_
#define CLUSTERKIT_GROUP_WORKER_H_

#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "clusterkit/grant.h"
#include "clusterkit/group_handle.h"

namespace clusterkit {

// Put a pointer to your worker into Group::Options::worker or Ownership::worker. A worker serves
// one member at a time, and must outlive that Group or Node. The functions whose names begin with
// On are handlers: GrantHandlers (grant.h) says on which thread they run and what they may do.
class GroupWorker {
 public:
  GroupWorker() = default;
  GroupWorker(const GroupWorker&) = delete;
  GroupWorker& operator=(const GroupWorker&) = delete;
  virtual ~GroupWorker() = default;

  // Returns the handle on this worker's member. The handle is set before the first handler runs.
  // Your own threads may call group() once Group::Start or Node::JoinGroup has returned.
  GroupHandle& group() { return group_; }
  const GroupHandle& group() const { return group_; }

  // Is called when this member has become the owner of the slots. See GrantHandlers::gained.
  virtual void OnGained(const Grant& /*grant*/) {}
  // Is called for a planned move, after the last guard on these slots has been destroyed. Override
  // it if you have to save something while the token is still valid, and call `release` afterwards.
  // The default implementation ends the token, calls OnLost, and then calls `release`.
  virtual void OnRevoked(const Grant& grant, absl::AnyInvocable<void() &&> release);
  // Is called when this member no longer owns the slots. Stop working on them at once.
  virtual void OnLost(const Grant& /*grant*/) {}
  // Is called with each new shared configuration. See Ownership::on_config.
  virtual void OnConfig(uint64_t /*version*/, std::string_view /*value*/) {}
  // Is called when the list of members has changed. See Ownership::on_members.
  virtual void OnMembers(const std::vector<MemberInfo>& /*members*/) {}

 private:
  GroupHandle group_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_WORKER_H_
