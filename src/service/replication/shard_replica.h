// This node's replica of one shard: its copy of the data, as a primary or as a follower.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_REPLICA_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_REPLICA_H_

#include <cstdint>
#include <memory>
#include <variant>

#include "absl/status/status.h"
#include "service/copy/shard_copy.h"
#include "service/replication/copy_trust.h"
#include "service/replication/follower_role.h"
#include "service/replication/primary_role.h"

namespace clusterkit {

// ShardReplica takes the role that it is assigned, and reports its progress to its control.
class ShardReplica {
 public:
  // All references and `machine` must outlive this object.
  ShardReplica(ServiceContext& context, PeerLinks& links, Replies& replies, StateMachine* machine)
      : context_(context),
        links_(links),
        replies_(replies),
        copy_(machine, context.Draw(), context.options().max_log_bytes,
              context.options().max_remembered_bytes) {
    copy_.machine().calls().Watch(context.ports().calls, [&context] { context.NoteHeld(); });
  }

  // Whether the data may be used with this node.
  absl::Status CheckData(const ShardAssignment& assigned) const;
  void Start();
  void Tick();
  // Takes the role that is assigned now, and goes on in it. Returns that assignment.
  std::shared_ptr<const ShardAssignment> Advance();
  // Goes on for one turn with what takes long: clearing, catching up, snapshots, wake-ups.
  void Work();
  bool HasWork() const;
  // Only heartbeats and the comparison of the copies would be left for a tick to do.
  bool IsIdle(const ShardAssignment& assigned);

  void OnLinkUp(LinkId link);
  void OnLinkDown(LinkId link);
  // Returns true if the message was for this replica alone. `message` has then been moved from.
  bool Take(LinkId link, CopyMessage& message, size_t bytes);

  // For a read with a `max_age`. Returns false if the read has to take the way of a safe read.
  bool ReadAtAnyCopy(Request& request, Instant now) {
    return reads_.Take(request, follower() != nullptr && follower()->linked(), now);
  }
  // Ends the reads that wait in the present role.
  void FailReads(const char* why);

  void Report();
  // Elections, handovers and new copies wait for some reports. The others can wait for a tick.
  bool HasNews(const ShardAssignment& assigned) const;

  ShardCopy& copy() { return copy_; }
  FollowerRole* follower() { return std::get_if<FollowerRole>(&role_); }
  Leader* leader() { return primary() != nullptr ? primary()->leader() : nullptr; }
  const Leader* leader() const { return primary() != nullptr ? primary()->leader() : nullptr; }
  // No entry may be written.
  bool paused() const {
    return context_.started() && context_.control().assignment()->tenure.pause != 0 &&
           (leader() == nullptr || !leader()->grants().AwaitsRelease());
  }
  bool HasSteppedDown() const { return primary() != nullptr && primary()->HasSteppedDown(); }
  // Whether this node is healthy and has the data of its shard.
  bool IsReady() const;
  void Describe(Service::Status& status) const;

 private:
  PrimaryRole* primary() { return std::get_if<PrimaryRole>(&role_); }
  const PrimaryRole* primary() const { return std::get_if<PrimaryRole>(&role_); }
  bool FollowTenure();
  void NoteSlowCall();
  void EndRole();
  void TakeRole(Role role);
  Progress OwnProgress() const;
  ReplicationStatus Replication(const ShardAssignment& assigned) const;

  ServiceContext& context_;
  PeerLinks& links_;
  Replies& replies_;
  ShardCopy copy_;
  CopyTrust trust_;
  ReplicaReads reads_{context_, replies_, copy_, trust_};
  std::variant<std::monostate, PrimaryRole, FollowerRole> role_;
  uint64_t followings_ = 0;  // Of the tenure that the role goes by, with:
  uint64_t elections_ = 0;
  ReplicationStatus reported_;
  uint64_t ticks_ = 0;  // As the leader.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_REPLICA_H_
