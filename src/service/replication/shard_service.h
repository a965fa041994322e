// The data plane of one replica: its requests, its links, and when it works.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_SERVICE_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_SERVICE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>

#include "absl/status/status.h"
#include "service/context.h"
#include "service/moves/move_commands.h"
#include "service/replication/peer_links.h"
#include "service/replication/shard_replica.h"
#include "service/requests/replies.h"
#include "service/requests/request_queue.h"

namespace clusterkit {

class JointBatches;

// A write passes RequestQueue, Leader::Execute, CopyFeed and PeerLinks, and its confirmation passes
// Leader::AdvanceCommitIndex and Replies. This class wires the parts and schedules them.
class ShardService final : public PeerLinks::Receiver {
 public:
  // All arguments must outlive this object. Without `joint` the shard runs its batches itself.
  ShardService(ServiceContext& context, StateMachine* machine, JointBatches* joint = nullptr);

  // Starts the context, too. The errors of Service::Start. Without `listen` the caller passes on to
  // links() what the transport says.
  absl::Status Start(Node* node, ShardControl* control, const std::optional<Endpoint>& listen);
  Transport::Handler* links() { return &links_; }
  void Tick();
  // The assignment may have changed. This may be called within any call to the control.
  void OnAssignment();
  void Submit(Request&& request, Instant now);
  // Answers all requests that wait.
  void FailRequests(const char* why);
  // Runs a command of MoveCommands, and what follows from it.
  template <typename Call>
  auto Move(Call call) {
    auto result = call(moves_);
    if (result.ok()) {
      Advance();
      Flush();
    }
    return result;
  }
  void Report() { shard_.Report(); }
  bool has_data() { return shard_.copy().whole(); }
  bool leads() const { return shard_.leader() != nullptr; }
  uint64_t writes() { return shard_.copy().machine().calls().changes(); }
  // Gives LagMeter an entry to time, unless one is under way. REQUIRES: leads().
  void ProbeAllCopies();
  // The same, if a copy of this shard is at a node that was late, and is due to be timed again.
  void ProbeLateCopies();
  // Whether the next tick may be left out, because nothing has happened since the last one.
  bool MaySleep();
  const Traffic& traffic() const { return replies_.traffic(); }
  Service::Status status() const;

  void OnLinkUp(LinkId link) override { shard_.OnLinkUp(link); }
  void OnLinkDown(LinkId link) override { shard_.OnLinkDown(link); }
  void OnMessage(LinkId link, CopyMessage message, size_t bytes) override;

  // --- For JointBatches: the four steps of a batch -----------------------------------------------
  Instant last_turn() const { return turn_.taken_at(); }
  void BeginBatch();
  // The shard gets a turn in this batch, whatever the others take.
  void SeizeTurn() { turn_.Seize(context_.Now()); }
  // This step may be left out. It executes requests or entries, runs no callback, and changes
  // nothing outside this shard. So it may run on another thread while the loop's thread waits.
  void Execute();
  bool MustExecute();
  void EndBatch();
  // Callbacks take long if they write to sockets, so the followers and the disk start before them.
  void Answer() {
    requests_.EndTurn();
    if (requests_.awaits_turn()) ScheduleBatch();
    replies_.Deliver();
    // The host may have released slots.
    if (context_.process().grants->Deliver() && context_.options().grants.revoked) ScheduleBatch();
  }
  // A sync that had to wait for that of other shards may begin.
  void OnDiskFree() {
    if (shard_.copy().disk().MustSync()) ScheduleBatch();
  }

 private:
  // Brings the replica and the held requests up to date with the assignment.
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
  bool MayProbe();
  bool WantsProbe() {
    return shard_.follower() != nullptr && shard_.follower()->reads().wants_probe();
  }

  ServiceContext& context_;
  JointBatches* const joint_;
  PeerLinks links_{context_, *this};
  Replies replies_{context_};
  ShardReplica shard_;
  ShardTurn turn_;
  RequestQueue requests_{context_, shard_, replies_, turn_};
  MoveCommands moves_{context_, links_, shard_};

  // The version of the assignment, and whether writes were executed, when held requests were last
  // tried.
  std::pair<uint64_t, bool> tried_ = {0, false};
  // The version of the assignment, the end of the log and that of the lease, at the last tick.
  std::tuple<uint64_t, uint64_t, Instant> ticked_with_;
  bool scheduled_ = false;
  bool news_ = false;  // OnAssignment() was called since Advance() last began.
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_SERVICE_H_
