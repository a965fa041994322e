#include "service/replication/shard_service.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "base/status_macros.h"
#include "service/hosted/joint_batches.h"

namespace clusterkit {

ShardService::ShardService(ServiceContext& context, StateMachine* machine, JointBatches* joint)
    : context_(context),
      joint_(joint),
      shard_(context_, links_, replies_, machine),
      turn_(joint != nullptr ? &joint->pass() : nullptr) {}

absl::Status ShardService::Start(Node* node, ShardControl* control,
                                 const std::optional<Endpoint>& listen) {
  CLUSTERKIT_RETURN_IF_ERROR(shard_.CheckData(*control->assignment()));
  if (listen) CLUSTERKIT_RETURN_IF_ERROR(context_.ports().transport->Listen(*listen, &links_));
  context_.Start(node, control);
  shard_.Start();
  return absl::OkStatus();
}

void ShardService::Tick() {
  shard_.Tick();
  links_.EndStrangers();
  Advance();
  requests_.RetryHeld();
  replies_.FailLate();
  requests_.RefuseLate();
  if (auto& lags = context_.process().lags) lags->OnQueueMoved(requests_.moved_at());
  shard_.Report();
  Flush();
}

bool ShardService::MaySleep() {
  const ShardAssignment& assigned = *context_.control().assignment();
  // The grants learn of a longer lease, and of its end, only when the shard works.
  const Instant lease = assigned.serve_until();
  const std::tuple state(assigned.version, shard_.copy().log().end().offset, lease);
  return std::exchange(ticked_with_, state) == state && (!leads() || context_.Now() < lease) &&
         requests_.held() + replies_.waiting() == 0 && shard_.IsIdle(assigned);
}

void ShardService::OnAssignment() {
  if (!context_.started()) return;
  news_ = true;
  ScheduleBatch();
}

void ShardService::FailRequests(const char* why) {
  replies_.FailAll(why);
  shard_.FailReads(why);
  requests_.RefuseAll();
  replies_.Deliver();
}

void ShardService::Submit(Request&& request, Instant now) {
  if (joint_ != nullptr && joint_->parallel() && (leads() || requests_.has_gathered())) {
    requests_.Gather(std::move(request), now);
  } else {
    requests_.Submit(std::move(request), now);
  }
  if (!scheduled_ && (leads() || WantsProbe() || requests_.awaits_turn())) ScheduleBatch();
  if (leads() && joint_ == nullptr) shard_.leader()->SendEarly();
  replies_.Deliver();
}

bool ShardService::MayProbe() {
  return context_.control().assignment()->copies->state == ShardCopies::State::kReady &&
         shard_.leader()->commit_index() == shard_.copy().log().end().offset && !shard_.paused() &&
         shard_.copy().health().ok();
}

void ShardService::ProbeAllCopies() {
  const ShardAssignment& assigned = *context_.control().assignment();
  // An entry that waits for a silent replica holds reads up, so a replica must be to spare.
  const int needed = std::max(assigned.MinCopies(context_.node().options()), 2);
  if (std::ssize(assigned.copies->must_have) <= needed || !MayProbe()) return;
  shard_.copy().Write(Record::Kind::kTerm, {}, "");
  ScheduleBatch();
}

void ShardService::ProbeLateCopies() {
  if (!MayProbe()) return;
  health::LagScores& lags = *context_.process().lags;
  const ShardMembers::Replica& self = context_.control().assignment()->self;
  bool due = lags.TakeProbe(self.process, context_.Now());
  for (const ConfirmedCopy& told : shard_.leader()->feed().Confirmed()) {
    const NodeId node = record::ReplicaAt(told.copy.node, self.shard);
    due = (told.offset > 0 && lags.TakeProbe(node, context_.Now())) || due;
  }
  if (!due) return;
  shard_.copy().Write(Record::Kind::kTerm, {}, "");
  ScheduleBatch();
}

void ShardService::OnMessage(LinkId link, CopyMessage message, size_t bytes) {
  if (!shard_.Take(link, message, bytes) && !moves_.OnMessage(link, message))
    return links_.HangUp(link);
  ScheduleBatch();
}

void ShardService::Advance() {
  news_ = false;
  const std::shared_ptr<const ShardAssignment> assigned = shard_.Advance();
  // A held request is retried as soon as the assignment or the leader's state changes, not at a
  // tick.
  const bool writable =
      shard_.leader() != nullptr && !shard_.paused() && shard_.leader()->HasRoom();
  const auto situation = std::make_pair(assigned->version, writable);
  // Requests may have used up the room, and a commit may have made more, since the last look.
  const bool room_again = writable && requests_.lacked_room();
  if (std::exchange(tried_, situation) != situation || room_again || requests_.awaits_turn())
    requests_.RetryHeld();
  if (Leader* leader = shard_.leader()) leader->feed().Feed(Turn::Spent());
  if (shard_.copy().disk().MustSync() || shard_.HasWork()) ScheduleBatch();
  if (shard_.HasNews(*assigned)) shard_.Report();
}

void ShardService::Send() {
  moves_.CarryOut();
  if (Leader* leader = shard_.leader()) leader->SendRecords();
  if (WantsProbe()) shard_.follower()->Confirm();
}

void ShardService::ScheduleBatch() {
  if (std::exchange(scheduled_, true)) return;
  if (joint_ != nullptr) return joint_->Add(std::shared_ptr<ShardService>(alive_, this));
  context_.ports().post([this, alive = std::weak_ptr<bool>(alive_)] {
    if (alive.expired()) return;
    BeginBatch();
    EndBatch();
    Answer();
  });
}

void ShardService::BeginBatch() {
  scheduled_ = false;
  requests_.EndTurn();
  if (news_) Advance();  // A role that has ended does no more work.
}

bool ShardService::MustExecute() {
  return requests_.has_gathered() || requests_.awaits_turn() ||
         (shard_.follower() != nullptr && shard_.follower()->HasWork());
}

void ShardService::Execute() {
  if (!turn_.Take(context_.Now())) return;
  requests_.ExecuteGathered();
  FollowerRole* follower = shard_.follower();
  if (follower != nullptr && follower->HasWork()) follower->TakeIn(context_.NewTurn());
}

void ShardService::EndBatch() {
  ShardCopy& copy = shard_.copy();
  if (shard_.HasWork() && turn_.Take(context_.Now())) shard_.Work();
  const uint64_t kept = copy.disk().kept();
  // The sync that Advance() asks for begins right below, and needs no batch of its own.
  const bool posted = std::exchange(scheduled_, true);
  Advance();
  scheduled_ = posted;
  Send();                                     // The followers work while this copy syncs.
  if (!context_.ports().run_aside) Answer();  // The sync holds this thread.
  Sync();
  // A follower confirms after the sync, but a snapshot should not wait for each sync.
  const bool synced = copy.disk().kept() == copy.log().end().offset;
  if (shard_.follower() != nullptr && (synced || !copy.whole())) shard_.follower()->ConfirmIfDue();
  if (news_ || shard_.HasWork() || requests_.has_gathered()) ScheduleBatch();
  if (copy.disk().kept() == kept && copy.health().ok()) return;
  Advance();
  Send();
}

// With Ports::run_aside, the loop goes on serving peers and clients during the sync.
void ShardService::Sync() {
  if (joint_ != nullptr && joint_->disk_busy()) return;
  StateMachine::Wait wait = shard_.copy().disk().BeginSync();
  if (!wait) return;
  if (!context_.ports().run_aside) return shard_.copy().disk().EndSync(wait());
  auto result = std::make_shared<absl::Status>();
  context_.ports().run_aside([wait = std::move(wait), result]() mutable { *result = wait(); },
                             [this, alive = std::weak_ptr<bool>(alive_), result] {
                               if (alive.expired()) return;
                               shard_.copy().disk().EndSync(*result);
                               if (shard_.follower() != nullptr) shard_.follower()->Confirm();
                               ScheduleBatch();  // The next batch syncs newer entries.
                             });
}

Service::Status ShardService::status() const {
  Service::Status status;
  shard_.Describe(status);
  status.ready = context_.started() && shard_.IsReady();
  status.slots_to_move = moves_.CountSlotsToMove();
  status.waiting = requests_.held() + replies_.waiting();
  return status;
}

}  // namespace clusterkit
