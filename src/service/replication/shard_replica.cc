#include "service/replication/shard_replica.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "service/shards/joint_batches.h"
#include "service/wall_time.h"

namespace clusterkit {

ShardReplica::ShardReplica(ServiceContext& context, StateMachine* machine, JointBatches& joint,
                           Pings& pings)
    : context_(context),
      joint_(joint),
      links_(context, *this, &pings),
      copy_(machine, context.Draw(), context.options().max_log_bytes,
            context.options().max_remembered_bytes),
      slice_(joint.pass()) {
  copy_.machine().calls().Watch(context.ports().calls, [&context] { context.NoteHeld(); });
  copy_.disk().ShareRoom(context.process().disk);
}

absl::Status ShardReplica::Start(Node* node, ShardControl* control) {
  if (absl::IsFailedPrecondition(copy_.bookmark_status())) return copy_.bookmark_status();
  CLUSTERKIT_RETURN_IF_ERROR(context_.ports().transport->Listen({}, &links_));
  context_.Start(node, control);
  copy_.machine().calls().NoteIn(context_.process().harmful);
  const std::shared_ptr<const ShardAssignment> assigned = context_.Assignment();
  const ShardMembers::Replica& self = assigned->self;
  if (!copy_.bookmark_status().ok()) {
    copy_.Ascribe(self.shard);
    context_.Say(absl::DataLossError(
        "the bookmark of this node's data is malformed, so nobody knows which writes the data "
        "has: it counts as lost, and stays until a snapshot of another copy replaces it"));
  }
  if (!copy_.IsOf(self.shard)) copy_.Clear(self.shard, context_.Draw(), context_.NewTimeSlice());
  Report();
  return absl::OkStatus();
}

// Returns false if there was no news. The calls may bring another assignment.
bool ShardReplica::FollowLeadership() {
  const std::shared_ptr<const ShardAssignment> assigned = context_.Assignment();
  const Leadership& leadership = assigned->leadership;
  if (std::exchange(primary_changes_, leadership.primary_changes) != leadership.primary_changes) {
    follower() != nullptr ? follower()->OnNewPrimary() : EndRole();
    return true;
  }
  if (!leadership.election ||
      std::exchange(elections_, leadership.elections) == leadership.elections)
    return false;
  if (primary() == nullptr) TakeRole(Role::kPrimary);
  primary()->OnElected(*leadership.election);
  return true;
}

void ShardReplica::EndRole() {
  if (primary() != nullptr) primary()->End();
  if (follower() != nullptr) follower()->HangUp();
  FailReads("another node has taken over");
  role_.emplace<std::monostate>();
}

void ShardReplica::FailReads(const char* why) {
  if (leader() != nullptr) leader()->waiters().RefuseAllBut({}, why);
  reads_.Reset();
}

void ShardReplica::TakeRole(Role role) {
  FollowerRole::EarlyFollowers early;
  if (follower() != nullptr) early = follower()->TakeEarlyFollowers();
  EndRole();
  if (role == Role::kPrimary) {
    role_.emplace<PrimaryRole>(context_, links_, replies_, copy_, trust_);
    for (const auto& [link, one] : early) primary()->OnFollow(link, one.follow);
  } else {
    role_.emplace<FollowerRole>(context_, links_, reads_, copy_, trust_);
  }
}

void ShardReplica::NoteSlowCall() {
  const std::optional<MachineCalls::Slow> slow = copy_.machine().calls().TakeSlow();
  if (!slow) return;
  if (slow->took >= ServiceContext::LongestCall(context_.node().options()))
    context_.process().harmful.OnOverlong(slow->name, slow->took, context_.Now());
  context_.Say(absl::DeadlineExceededError(absl::StrCat(
      "a call of the state machine for slot ", slow->name.slot().value, " has held this node for ",
      absl::FormatDuration(absl::Trunc(slow->took, absl::Milliseconds(100))),
      ", and all its shards have waited: make such calls shorter")));
}

void ShardReplica::TickRole(bool compares) {
  copy_.CheckInvariants();
  NoteSlowCall();
  const size_t copies = context_.process().copies;
  copy_.log().SetLimit(context_.options().max_log_bytes / copies);
  copy_.machine().LimitRequests(context_.options().max_remembered_bytes / copies);
  copy_.disk().ShareBacklog(copies);
  const absl::Time time =
      std::max(context_.WallTime(), TimeOf(copy_.machine().requests().marks().time));
  copy_.machine().ExpireRequests(MicrosOf(time - context_.options().remember_writes));
  if (leader() != nullptr) {
    // A handover waits for the answers to writes, and those may be queued behind a read's round.
    if (!paused() || replies_.HasWrites()) leader()->WatchRounds(*context_.Assignment());
    leader()->Tick(*context_.Assignment());
    // Beyond so many copies the shards take turns, so that comparing costs a process no more.
    constexpr size_t kComparedAtOnce = 16;
    const size_t every = (copies + kComparedAtOnce - 1) / kComparedAtOnce;
    compares = (compares || copy_.comparison().under_way()) &&
               (++ticks_as_leader_ + copy_.number() / 2) % every == 0;
    leader()->sender().Tick(context_.Now(), MicrosOf(context_.OwnWallTime()), compares);
  } else {
    (void)copy_.comparison().GoOn();
  }
  if (follower() != nullptr) follower()->Tick();
  if (primary() != nullptr) primary()->WatchCommits();
}

std::shared_ptr<const ShardAssignment> ShardReplica::AdvanceRole() {
  while (FollowLeadership()) {
  }
  std::shared_ptr<const ShardAssignment> shared = context_.Assignment();
  const ShardAssignment& assigned = *shared;
  if (!copy_.IsOf(assigned.self.shard)) {
    // The position that this follower has reported to its leader is no longer valid.
    if (follower() != nullptr) follower()->Abandon();
    EndRole();
    copy_.Clear(assigned.self.shard, context_.Draw(), context_.NewTimeSlice());
    trust_.diverged = false;
    return AdvanceRole();  // The control may have answered with another assignment.
  }
  if (!copy_.health().ok()) {
    context_.Say(
        absl::Status(copy_.health().code(),
                     absl::StrCat("the state machine has failed with an error, and this node gives "
                                  "up its part until the cause is removed and the node restarted: ",
                                  copy_.health().message())));
  }
  if (assigned.self.role == Role::kPrimary) {
    if (primary() == nullptr) TakeRole(Role::kPrimary);
    primary()->Advance(assigned, paused());
  } else {
    if (follower() == nullptr) TakeRole(Role::kReplica);
    follower()->Advance(assigned);
  }
  return shared;
}

void ShardReplica::Work() {
  const TimeSlice slice = context_.NewTimeSlice();
  copy_.GoOnClearing(slice);
  if (follower() != nullptr) follower()->Work(slice);
  if (leader() == nullptr) return;
  leader()->ReviewWaiters(*context_.Assignment());
  leader()->sender().Feed(slice);
  if (!paused() && leader()->HasWork()) leader()->Work(*context_.Assignment(), slice);
}

bool ShardReplica::HasWork() const {
  const auto* follower = std::get_if<FollowerRole>(&role_);
  return (copy_.snapshot().clearing() && copy_.health().ok()) ||
         (follower != nullptr && follower->HasWork()) ||
         (leader() != nullptr && (leader()->sender().HasWork() || leader()->waiters().has_stale() ||
                                  (!paused() && leader()->HasWork())));
}

bool ShardReplica::IsIdle(const ShardAssignment& assigned) {
  if (!copy_.whole() || !copy_.health().ok() || copy_.comparison().under_way() ||
      copy_.machine().calls().slow() || copy_.loading().backup != 0)
    return false;
  if (leader() == nullptr) return follower() != nullptr && follower()->IsIdle();
  const ShardCopies& copies = *assigned.copies;
  return copies.state == ShardCopies::State::kReady && copies.agreed.members == copies.must_have &&
         assigned.leadership.pause == 0 && leader()->IsIdle();
}

// --- Other nodes ---------------------------------------------------------------------------------

void ShardReplica::OnLinkUp(LinkId link) {
  if (leader() != nullptr) leader()->moves().departures.targets().OnLinkUp(link);
  if (follower() != nullptr && follower()->Owns(link)) follower()->OnLinkUp();
}

void ShardReplica::OnLinkDown(LinkId link) {
  if (primary() != nullptr) primary()->OnLinkDown(link);
  if (follower() != nullptr) follower()->ForgetEarlyFollower(link);
  if (follower() == nullptr || !follower()->Owns(link)) return;
  follower()->OnLinkDown();
  Report();  // Elections wait for this report.
}

bool ShardReplica::GiveToRole(LinkId link, CopyMessage& message, size_t bytes) {
  if (follower() != nullptr && follower()->Owns(link)) {
    follower()->OnMessage(std::move(message), bytes);
    return true;
  }
  if (const auto* follow = std::get_if<FollowMessage>(&message)) {
    if (primary() == nullptr)
      return follower() != nullptr && follower()->KeepEarlyFollower(link, *follow);
    primary()->OnFollow(link, *follow);
    return true;
  }
  // The target of a move confirms, too.
  if (const auto* confirm = std::get_if<ConfirmMessage>(&message);
      confirm != nullptr && leader() != nullptr) {
    leader()->OnConfirm(link, *confirm);
  }
  return false;
}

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
  bool due = lags.TakeProbe(self.id, context_.Now());
  for (const ConfirmedCopy& told : leader()->sender().Confirmed()) {
    due = (told.offset > 0 && lags.TakeProbe(told.copy.node, context_.Now())) || due;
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
  if (leads()) leader()->sender().Feed(TimeSlice::Spent());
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
  if (!slice_.Take(context_.Now())) return;
  requests_.ExecuteGathered();
  if (follower() != nullptr && follower()->HasWork()) follower()->TakeIn(context_.NewTimeSlice());
}

void ShardReplica::EndBatch() {
  if (HasWork() && slice_.Take(context_.Now())) Work();
  const uint64_t kept = copy_.disk().durable_offset();
  // The sync that Advance() asks for begins right below, and needs no batch of its own.
  const bool posted = std::exchange(scheduled_, true);
  Advance();
  scheduled_ = posted;
  Send();                                     // The followers work while this copy syncs.
  if (!context_.ports().run_aside) Answer();  // The sync holds this thread.
  Sync();
  // A follower confirms after the sync, but a snapshot should not wait for each sync.
  const bool synced = copy_.disk().durable_offset() == copy_.log().end().offset;
  if (follower() != nullptr && (synced || !copy_.whole())) follower()->ConfirmIfDue();
  if (news_ || HasWork() || requests_.has_gathered()) ScheduleBatch();
  if (copy_.disk().durable_offset() == kept && copy_.health().ok()) return;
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

Progress ShardReplica::OwnProgress() const {
  const Position end = copy_.log().end();
  return {end.term, end.offset, copy_.whole() && copy_.health().ok()};
}

ReplicationStatus ShardReplica::Replication(const ShardAssignment& assigned) const {
  ReplicationStatus status;
  status.progress = OwnProgress();
  status.copy = copy_.number();
  status.data_unverified = leader() == nullptr && copy_.log().MayHaveGoneBack(assigned.self.term);
  if (assigned.self.role == Role::kReplica) {
    if (const auto* follower = std::get_if<FollowerRole>(&role_)) follower->Describe(status);
    return status;
  }
  status.obeys_pause = paused() ? assigned.leadership.pause : 0;
  status.obeys_copies = assigned.copies->number;
  if (leader() == nullptr) return status;
  status.confirmed = leader()->sender().Confirmed();
  status.safe_write_waits = replies_.awaited();
  // A replica that holds up a read, a slot move or a restore is dropped from the in-sync set, too.
  if (!status.safe_write_waits || *status.safe_write_waits <= leader()->commit_index()) {
    // Reads go on during a handover, which must not wait for their rounds.
    if (!replies_.HasWrites()) status.safe_write_waits.reset();
    if (leader()->awaited()) status.safe_write_waits = leader()->awaited();
  }
  if (leader()->in_grace() && !paused()) status.safe_write_waits.reset();
  return status;
}

bool ShardReplica::HasNews(const ShardAssignment& assigned) const {
  const ReplicationStatus status = Replication(assigned);
  const ReplicationStatus& told = reported_;
  if (status.copy != told.copy || status.linked_to != told.linked_to ||
      status.progress.synced != told.progress.synced || status.obeys_pause != told.obeys_pause ||
      status.obeys_copies != told.obeys_copies || status.data_unverified != told.data_unverified) {
    return true;
  }
  if (paused() && status != told) return true;
  const ShardCopies& copies = *assigned.copies;
  const bool settled = copies.state == ShardCopies::State::kReady &&
                       copies.agreed.members == copies.must_have &&
                       copies.must_have.size() == status.confirmed.size() + 1;
  return !settled && status.confirmed != told.confirmed;
}

void ShardReplica::Report() {
  reported_ = Replication(*context_.Assignment());
  context_.control().ReportReplication(reported_);
}

bool ShardReplica::IsReady() const {
  if (trust_.diverged || !copy_.health().ok() || copy_.loading().backup != 0) return false;

  const std::shared_ptr<const ShardAssignment> assigned = context_.Assignment();
  if (!assigned->primary_alive || assigned->data_missing) return false;
  const ShardAssignment::Relative* own = assigned->FindRelative(assigned->self.shard);
  if (own == nullptr || own->slots.Empty()) return true;  // A shard without slots has no data.
  return copy_.whole() && (own->primary != assigned->self.id ||
                           (primary() != nullptr && !primary()->ChecksRestart()));
}

ShardReplica::Status ShardReplica::status() const {
  Status status;
  status.ready = context_.started() && IsReady();
  status.slots_to_move = moves_.CountSlotsToMove();
  status.waiting = requests_.held() + replies_.waiting();
  status.health = copy_.health();
  status.agreement = trust_.agreement;
  status.leads = leader() != nullptr && context_.Now() < context_.Assignment()->safe_until();
  status.restoring = copy_.loading().backup != 0;
  status.records = copy_.log().end().offset;
  if (leader() == nullptr) return status;
  for (const CopySender::Progress& replica : leader()->sender().ProgressOfAll()) {
    status.replicas.push_back({replica.node, replica.confirmed, static_cast<int>(replica.slots)});
  }
  return status;
}

}  // namespace clusterkit
