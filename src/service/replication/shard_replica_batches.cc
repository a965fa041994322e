// When a replica works: its ticks, and the batches in which it executes, sends and syncs.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "service/hosted/joint_batches.h"
#include "service/replication/shard_replica.h"

namespace clusterkit {

void ShardReplica::Tick(bool compares) {
  TickRole(compares);
  links_.EndStrangers();
  Advance();
  requests_.RetryHeld();
  replies_.FailLate();
  requests_.RefuseLate();
  context_.lags().OnQueueMoved(requests_.moved_at());
  if (leads()) leader()->sender().OnQueueMoved(requests_.moved_at());
  Report();
  Flush();
}

bool ShardReplica::MaySleep() {
  const ShardAssignment& assigned = *context_.control().assignment();
  // The grants learn of a longer lease, and of its end, only when the shard works.
  const Instant lease = assigned.serve_until();
  const std::tuple state(assigned.version, copy_.log().end().offset, lease);
  return std::exchange(ticked_with_, state) == state && (!leads() || context_.Now() < lease) &&
         requests_.held() + replies_.waiting() == 0 && IsIdle(assigned);
}

void ShardReplica::OnAssignment() {
  if (!context_.started()) return;
  news_ = true;
  ScheduleBatch();
}

void ShardReplica::FailRequests(const char* why) {
  replies_.FailAll(why);
  FailReads(why);
  requests_.RefuseAll();
  replies_.Deliver();
}

void ShardReplica::Submit(Request&& request, Instant now) {
  if (joint_.parallel() && (leads() || requests_.has_gathered())) {
    requests_.Gather(std::move(request), now);
  } else {
    requests_.Submit(std::move(request), now);
  }
  if (!scheduled_ && (leads() || WantsProbe() || requests_.awaits_turn())) ScheduleBatch();
  replies_.Deliver();
}

bool ShardReplica::MayProbe() {
  return context_.control().assignment()->copies->state == ShardCopies::State::kReady &&
         leader()->commit_index() == copy_.log().end().offset && !paused() && copy_.health().ok();
}

void ShardReplica::ProbeAllCopies() {
  const ShardAssignment& assigned = *context_.control().assignment();
  // An entry that waits for a silent replica holds reads up, so a replica must be to spare.
  const int needed = std::max(assigned.MinCopies(context_.node().options()), 2);
  if (std::ssize(assigned.copies->must_have) <= needed || !MayProbe()) return;
  copy_.Write(Record::Kind::kTerm, {}, "");
  ScheduleBatch();
}

void ShardReplica::ProbeLateCopies() {
  if (!MayProbe()) return;
  health::LagScores& lags = context_.lags();
  const ShardMembers::Replica& self = context_.control().assignment()->self;
  bool due = lags.TakeProbe(self.process, context_.Now());
  for (const ConfirmedCopy& told : leader()->sender().Confirmed()) {
    const NodeId node = record::ReplicaAt(told.copy.node, self.shard);
    due = (told.offset > 0 && lags.TakeProbe(node, context_.Now())) || due;
  }
  if (!due) return;
  copy_.Write(Record::Kind::kTerm, {}, "");
  ScheduleBatch();
}

void ShardReplica::OnMessage(LinkId link, CopyMessage message, size_t bytes) {
  if (!GiveToRole(link, message, bytes) && !moves_.OnMessage(link, message))
    return links_.HangUp(link);
  ScheduleBatch();
}

// Only the last answer of a round needs a batch.
void ShardReplica::OnPong(LinkId link, uint64_t round) {
  if (!leads()) return;
  const ShardAssignment& assigned = *context_.control().assignment();
  CopySender& sender = leader()->sender();
  const uint64_t before = sender.ConfirmedRound(assigned.copies->must_have, assigned.self.id);
  sender.OnPong(link, round);
  if (sender.ConfirmedRound(assigned.copies->must_have, assigned.self.id) > before) ScheduleBatch();
}

void ShardReplica::Advance() {
  news_ = false;
  const std::shared_ptr<const ShardAssignment> assigned = AdvanceRole();
  // A held request is retried as soon as the assignment or the leader's state changes, not at a
  // tick.
  const bool writable = leader() != nullptr && !paused() && leader()->HasRoom();
  const auto situation = std::make_pair(assigned->version, writable);
  // Requests may have used up the room, and a commit may have made more, since the last look.
  const bool room_again = writable && requests_.lacked_room();
  if (std::exchange(tried_, situation) != situation || room_again || requests_.awaits_turn())
    requests_.RetryHeld();
  if (leads()) leader()->sender().Feed(Turn::Spent());
  if (copy_.disk().MustSync() || HasWork()) ScheduleBatch();
  if (HasNews(*assigned)) Report();
}

void ShardReplica::Send() {
  moves_.CarryOut();
  if (leads()) leader()->SendRecords();
  if (WantsProbe()) follower()->Confirm();
}

void ShardReplica::ScheduleBatch() {
  if (!std::exchange(scheduled_, true)) joint_.Add(std::shared_ptr<ShardReplica>(alive_, this));
}

void ShardReplica::BeginBatch() {
  scheduled_ = false;
  requests_.EndTurn();
  if (news_) Advance();  // A role that has ended does no more work.
}

bool ShardReplica::MustExecute() {
  return requests_.has_gathered() || requests_.awaits_turn() ||
         (follower() != nullptr && follower()->HasWork());
}

void ShardReplica::Execute() {
  if (!turn_.Take(context_.Now())) return;
  requests_.ExecuteGathered();
  if (follower() != nullptr && follower()->HasWork()) follower()->TakeIn(context_.NewTurn());
}

void ShardReplica::EndBatch() {
  if (HasWork() && turn_.Take(context_.Now())) Work();
  const uint64_t kept = copy_.disk().kept();
  // The sync that Advance() asks for begins right below, and needs no batch of its own.
  const bool posted = std::exchange(scheduled_, true);
  Advance();
  scheduled_ = posted;
  Send();                                     // The followers work while this copy syncs.
  if (!context_.ports().run_aside) Answer();  // The sync holds this thread.
  Sync();
  // A follower confirms after the sync, but a snapshot should not wait for each sync.
  const bool synced = copy_.disk().kept() == copy_.log().end().offset;
  if (follower() != nullptr && (synced || !copy_.whole())) follower()->ConfirmIfDue();
  if (news_ || HasWork() || requests_.has_gathered()) ScheduleBatch();
  if (copy_.disk().kept() == kept && copy_.health().ok()) return;
  Advance();
  Send();
}

void ShardReplica::Answer() {
  requests_.EndTurn();
  if (requests_.awaits_turn()) ScheduleBatch();
  replies_.Deliver();
  // The host may have released slots.
  if (context_.process().grants->Deliver() && context_.options().grants.revoked) ScheduleBatch();
}

// With Ports::run_aside, the loop goes on serving peers and clients during the sync.
void ShardReplica::Sync() {
  if (joint_.disk_busy()) {
    awaits_disk_ = copy_.disk().MustSync();
    return;
  }
  StateMachine::Wait wait = copy_.disk().BeginSync();
  if (!wait) return;
  if (!context_.ports().run_aside) return copy_.disk().EndSync(wait());
  // Functions that hold only this need no memory of their own.
  struct Running {
    StateMachine::Wait wait;
    std::weak_ptr<ShardReplica> shard;
    absl::Status result = {};
  };
  const auto sync = std::make_shared<Running>(
      Running{std::move(wait), std::shared_ptr<ShardReplica>(alive_, this)});
  context_.ports().run_aside([sync = sync] { sync->result = std::exchange(sync->wait, nullptr)(); },
                             [sync = sync] {
                               if (ShardReplica* shard = sync->shard.lock().get())
                                 shard->OnSynced(sync->result);
                             });
}

// A follower needs a batch only if newer entries wait.
void ShardReplica::OnSynced(const absl::Status& result) {
  copy_.disk().EndSync(result);
  if (follower() != nullptr) follower()->Confirm();
  if (follower() == nullptr || !result.ok() || copy_.disk().MustSync() || HasWork())
    ScheduleBatch();
}

}  // namespace clusterkit
