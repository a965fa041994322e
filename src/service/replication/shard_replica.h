// Replication: this node's replica of one shard, as its primary or as a follower.
//
// The primary appends a write to its log, applies it before it is committed, and streams the log to
// each follower. Followers confirm the position that they have reached. The commit index is the
// least position that all in-sync copies have confirmed, and a safe write is answered when the
// commit index passes it. An entry is named by its term and its offset. So after a failover, a
// follower finds the last entry that it shares with the new primary, and goes on from there.
//
// The metadata may name a copy as the primary before that copy is fit to take writes. Once it is
// fit, it is called the leader, and has a Leader object.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_REPLICA_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_REPLICA_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "clusterkit/service/report.h"
#include "service/context.h"
#include "service/replication/copy_trust.h"
#include "service/replication/follower_role.h"
#include "service/replication/peer_links.h"
#include "service/replication/primary_role.h"
#include "service/requests/replies.h"
#include "service/requests/request_queue.h"
#include "service/splits/move_commands.h"
#include "service/storage/shard_copy.h"

namespace clusterkit {

class JointBatches;

// Three classes stand for a copy of a shard. A ShardControl assigns the role, a ShardCopy stores
// the log and the data, and this class plays the role and reports its progress to the control.
//
// A write passes RequestQueue, Leader::Execute, CopySender and PeerLinks, and its confirmation
// passes Leader::AdvanceCommitIndex and Replies.
class ShardReplica final : public PeerLinks::Receiver {
 public:
  // Service::Status for this copy, and what only a primary knows of it: see ServiceReport::Shard.
  struct Status : Service::Status {
    uint64_t records = 0;
    std::vector<ServiceReport::Replica> replicas;
    int slots_to_move = 0;
    bool restoring = false;
  };

  // All arguments must outlive this object.
  ShardReplica(ServiceContext& context, StateMachine* machine, JointBatches& joint, Pings& pings);

  // Starts the context, too. Returns the errors of Service::Start.
  absl::Status Start(Node* node, ShardControl* control);

  // --- Inputs ------------------------------------------------------------------------------------
  // `compares`: a leader may compare the next few slots with a follower's.
  void Tick(bool compares = true);
  // Whether the next tick may be left out, because nothing has happened since the last one.
  bool MaySleep();
  // The assignment may have changed. This may be called within any call to the control.
  void OnAssignment();
  void OnLinkUp(LinkId link) override;
  void OnLinkDown(LinkId link) override;
  void OnMessage(LinkId link, CopyMessage message, size_t bytes) override;
  void OnPong(LinkId link, uint64_t round);  // See Pings.
  void Submit(Request&& request, Instant now);
  // Answers all requests that wait.
  void FailRequests(const char* why);
  // Runs a command of MoveCommands, and what follows from that command.
  template <typename Call>
  auto Move(Call call) {
    auto result = call(moves_);
    if (result.ok()) {
      Advance();
      Flush();
    }
    return result;
  }
  // Gives LagMeter an entry to time, unless one is under way. REQUIRES: leads().
  void ProbeAllCopies();
  // The same, if a copy of this shard is at a node that was late, and is due to be timed again.
  void ProbeLateCopies();

  // --- Reports -----------------------------------------------------------------------------------
  void Report();  // To the control.
  Status status() const;
  // A comparison has found this copy to differ from a primary's, and no snapshot has replaced it.
  bool differs() const { return trust_.differing != 0 && trust_.differing == copy_.number(); }
  bool leads() const { return leader() != nullptr; }
  uint64_t written_weight() { return copy_.machine().calls().written_weight(); }
  const Traffic& traffic() const { return replies_.traffic(); }

  // --- For JointBatches: the four steps of a batch -----------------------------------------------
  Instant last_turn() const { return slice_.taken_at(); }
  void BeginBatch();
  // The shard gets a turn in this batch, whatever the other shards take.
  void SeizeTurn() { slice_.Seize(context_.Now()); }
  // This step may be left out. It executes requests or entries, runs no callback, and changes
  // nothing outside this shard. So it may run on another thread while the loop's thread waits.
  void Execute();
  bool MustExecute();
  void EndBatch();
  // Callbacks take long if they write to sockets, so the followers and the disk start before them.
  void Answer();
  // A sync that had to wait for that of other shards may begin.
  void OnDiskFree() {
    if (std::exchange(awaits_disk_, false)) ScheduleBatch();
  }

  // --- For RequestQueue and MoveCommands ---------------------------------------------------------
  ShardCopy& copy() { return copy_; }
  PrimaryRole* primary() { return std::get_if<PrimaryRole>(&role_); }
  Leader* leader() { return primary() != nullptr ? primary()->leader() : nullptr; }
  const Leader* leader() const { return primary() != nullptr ? primary()->leader() : nullptr; }
  // A handover is under way, so no entry may be written.
  bool paused() const {
    return context_.started() && context_.control().assignment()->leadership.pause != 0 &&
           (leader() == nullptr || !leader()->grants().AwaitsRelease());
  }
  bool HasSteppedDown() const { return primary() != nullptr && primary()->HasSteppedDown(); }
  // For a read with a `max_age`. Returns false if the read has to take the way of a safe read.
  bool ReadAtAnyCopy(Request& request, Instant now) {
    return reads_.Take(request, follower() != nullptr && follower()->linked(), now);
  }

 private:
  const PrimaryRole* primary() const { return std::get_if<PrimaryRole>(&role_); }
  FollowerRole* follower() { return std::get_if<FollowerRole>(&role_); }

  // shard_replica.cc: the roles.
  // Takes the role that is assigned now, and goes on in that role. Returns the assignment.
  std::shared_ptr<const ShardAssignment> AdvanceRole();
  bool FollowLeadership();
  void TakeRole(Role role);
  void EndRole();
  void TickRole(bool compares);
  // Goes on for one turn with what takes long: clearing, catching up, snapshots, wake-ups.
  void Work();
  bool HasWork() const;
  // Only heartbeats and the comparison of the copies would be left for a tick to do.
  bool IsIdle(const ShardAssignment& assigned);
  // Returns true if the message was for the role alone. `message` has then been moved from.
  bool GiveToRole(LinkId link, CopyMessage& message, size_t bytes);
  void FailReads(const char* why);
  void NoteSlowCall();

  // --- Ticks and batches -------------------------------------------------------------------------
  // Brings the role and the held requests up to date with the assignment.
  void Advance();
  // Sends the queued messages.
  void Send();
  void Flush() {
    Send();
    Answer();
  }
  // Schedules a batch for when the loop has read all pending input. So requests that arrive
  // together share one message to each follower and one sync.
  void ScheduleBatch();
  void Sync();
  void OnSynced(const absl::Status& result);
  bool MayProbe();
  bool WantsProbe() { return follower() != nullptr && follower()->reads().wants_probe(); }

  // --- What the replica says of itself -----------------------------------------------------------
  // Elections, handovers and new copies wait for some reports. The others can wait for a tick.
  bool HasNews(const ShardAssignment& assigned) const;
  // Whether this node is healthy and has the data of its shard.
  bool IsReady() const;
  Progress OwnProgress() const;
  ReplicationStatus Replication(const ShardAssignment& assigned) const;

  ServiceContext& context_;
  JointBatches& joint_;
  PeerLinks links_;
  Replies replies_{context_};
  ShardCopy copy_;
  CopyTrust trust_;
  ReplicaReads reads_{context_, replies_, copy_, trust_};
  std::variant<std::monostate, PrimaryRole, FollowerRole> role_;
  ShardTimeSlice slice_;
  RequestQueue requests_{context_, *this, replies_, slice_};
  MoveCommands moves_{context_, links_, *this, copy_};

  // The counters of Leadership, as far as the role has followed them.
  uint64_t primary_changes_ = 0, elections_ = 0;
  ReplicationStatus reported_;
  uint64_t ticks_as_leader_ = 0;
  // The version of the assignment, and whether writes were executed, when held requests were last
  // tried.
  std::pair<uint64_t, bool> tried_ = {0, false};
  // The version of the assignment, the end of the log and that of the lease, at the last tick.
  std::tuple<uint64_t, uint64_t, Instant> ticked_with_;
  bool scheduled_ = false;
  bool awaits_disk_ = false;
  bool news_ = false;  // OnAssignment() was called since Advance() last began.
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_REPLICA_H_
