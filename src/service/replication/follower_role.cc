#include "service/replication/follower_role.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "metadata/content.h"
#include "service/wall_time.h"

namespace clusterkit {
namespace {

// A diverged follower waits this long between requests, as each request begins a futile snapshot.
constexpr absl::Duration kAfterDivergence = absl::Seconds(5);

}  // namespace

void FollowerRole::Advance(const ShardAssignment& assigned) {
  const auto& id = assigned.self.primary;
  const ShardMembers::Replica* leader = id ? assigned.Find(*id) : nullptr;
  const Endpoint unknown;
  const Endpoint& to = leader != nullptr ? leader->address : unknown;
  const bool silent = context_.Now() - std::max(last_io_, last_try_) > context_.silence() &&
                      !(upstream_ && upstream_->receiver.behind());
  if (upstream_ &&
      (silent || !copy_.health().ok() || id != upstream_->leader || to != upstream_->address)) {
    links_.HangUp(upstream_->link);
  }
  if (upstream_) {
    // The leader waits for a confirmation under its term.
    const Epoch term = upstream_->receiver.Confirmation().term;
    if (term != confirmed_term_ && term == assigned.copies->term) Confirm();
    return;
  }
  if (to.host.empty() || !copy_.health().ok() || copy_.snapshot().clearing()) return;
  // A leader that has just refused this follower may not know yet that it leads.
  if (id == tried_ &&
      context_.Now() - last_try_ < (trust_.diverged ? kAfterDivergence : Service::kTick))
    return;
  tried_ = id;
  last_try_ = context_.Now();
  upstream_.emplace(Upstream{links_.NewId(), *id, to,
                             CopyReceiver(&copy_, [this] { return context_.Draw(); }), last_try_});
  links_.Dial(upstream_->link, to);
}

// A follower that is behind confirms at each tick, so that the leader knows that it is alive.
void FollowerRole::Tick() {
  time_due_ = true;
  std::erase_if(early_, [this](const auto& entry) {
    if (context_.Now() - entry.second.since < Service::kTick) return false;
    links_.Close(entry.first);
    return true;
  });
  if (!upstream_) return;
  if (linked()) reads_.Tick();
  if (confirm_due_ || upstream_->receiver.behind()) Confirm();
}

bool FollowerRole::KeepEarlyFollower(LinkId link, const FollowMessage& follow) {
  return early_.size() < kMaxCopies &&
         early_.emplace(link, EarlyFollower{follow, context_.Now()}).second;
}

void FollowerRole::OnLinkUp() {
  CLUSTERKIT_CHECK(upstream_);
  last_try_ = context_.Now();  // The first answer takes a round trip of its own.
  time_due_ = true;
  copy_.comparison().TakeCopiedMore();  // That was about an earlier leader.
  links_.Send(upstream_->link, upstream_->receiver.Request(context_.Assignment()->self.id));
}

void FollowerRole::OnLinkDown() {
  CLUSTERKIT_CHECK(upstream_);
  // The last messages of a dead leader may hold entries that no other replica has.
  if (upstream_->receiver.begun()) (void)upstream_->receiver.Work(context_.NewTimeSlice());
  upstream_.reset();
  reads_.Reset();
}

void FollowerRole::OnMessage(CopyMessage message, size_t bytes) {
  if (const auto* records = std::get_if<RecordsMessage>(&message)) {
    context_.HearTime(
        upstream_->leader, records->time,
        upstream_->dialled + absl::Microseconds(std::min(records->echo, kLatestTime)));
    if (records->copies != 0) upstream_->copies = records->copies;
    // A copy that was made since the dispute began may be a copy of the damage, and proves nothing.
    if (records->outvoted && records->copies == trust_.disputed_among) upstream_->outvoted = true;
    if (records->queue_moved) context_.lags().OnQueueMovedAt(upstream_->leader, context_.Now());
  }
  if (!upstream_->receiver.Queue(std::move(message), bytes).ok())
    return links_.HangUp(upstream_->link);
  last_io_ = context_.Now();
}

void FollowerRole::TakeIn(const TimeSlice& slice) {
  if (upstream_ && !upstream_->taken) upstream_->taken = upstream_->receiver.Work(slice);
}

void FollowerRole::Work(const TimeSlice& slice) {
  if (!upstream_) return;
  TakeIn(slice);
  if (const absl::Status taken = *std::exchange(upstream_->taken, std::nullopt); !taken.ok()) {
    if (absl::IsDataLoss(taken) && copy_.health().ok()) {
      trust_.diverged = true;
      trust_.agreement = taken;
      context_.Say(taken);
    }
    return links_.HangUp(upstream_->link);
  }
  if (upstream_->receiver.begun() && std::exchange(trust_.diverged, false))
    trust_.agreement = absl::OkStatus();
  last_io_ = context_.Now();
  NoteComparison();
  if (GivesDataUp())
    return links_.HangUp(upstream_->link);  // The next link begins with a snapshot.
  confirm_due_ = true;
  if (upstream_) reads_.OnProgress(upstream_->receiver.proven());
}

void FollowerRole::NoteComparison() {
  const auto difference = copy_.comparison().TakeDifference();
  const auto answer = copy_.comparison().TakeAnswer();
  if (answer) {
    upstream_->inquiry = answer->inquiry;
    upstream_->dissent = answer->dissent;
    if (answer->dissent == 0 && trust_.disputed == answer->slot) trust_.EndDispute();
  }
  if (!difference) return;
  trust_.differing = copy_.number();
  if (!trust_.disputed) {
    trust_.disputed = difference->slot;
    trust_.disputed_among = upstream_->copies;
  }
  const bool first = trust_.agreement.ok();
  trust_.agreement = absl::DataLossError(absl::StrCat(
      "slot ", difference->slot.value, " differed from the primary's after entry ",
      difference->offset, ": ",
      !trust_.MayBeReplaced(context_.Now())
          ? "Apply() or Copy() does not depend on the writes alone, and must be corrected"
      : context_.Assignment()->CountOnline() > 2
          ? "the copy in the minority is replaced; if that happens again, correct Apply() or Copy()"
          : "there are only two copies, so this one stays: find out which one is right"));
  if (first) context_.Say(trust_.agreement);
}

bool FollowerRole::GivesDataUp() {
  if (!std::exchange(upstream_->outvoted, false) || !trust_.disputed ||
      !trust_.MayBeReplaced(context_.Now()))
    return false;
  trust_.disputed.reset();
  trust_.distrusted_at = context_.Now();
  copy_.comparison().Distrust();
  return true;
}

// The voters know a shard's replicas by the term in which they follow, so a follower confirms a
// term only after its own node has heard of that term.
void FollowerRole::Confirm() {
  if (!upstream_) return;
  ConfirmMessage confirm = upstream_->receiver.Confirmation();
  if (confirm.term != context_.Assignment()->copies->term) confirm.term = Epoch{};
  // The confirmation that lets a new leader write must not arrive before this node's time.
  if (std::exchange(confirmed_term_, confirm.term) != confirm.term) time_due_ = true;
  confirm.low_on_space = context_.process().disk->low();
  confirm.held = context_.WasJustHeld();
  confirm.copied_more = copy_.comparison().TakeCopiedMore();
  confirm.disputed = trust_.disputed;
  confirm.inquiry = upstream_->inquiry;
  confirm.dissent = upstream_->dissent;
  if (std::exchange(time_due_, false)) {
    confirm.time = MicrosOf(context_.OwnWallTime());
    confirm.stamp = absl::ToInt64Microseconds(context_.Now() - upstream_->dialled);
  }
  confirm.probe = reads_.BeginProbe();
  confirm_due_ = confirm_due_ && confirm.probe != 0;  // A probe does not wait for the sync.
  links_.Send(upstream_->link, confirm);
}

void FollowerRole::Describe(ReplicationStatus& status) const {
  status.since_last_io = context_.Now() - last_io_;
  if (!upstream_ || !upstream_->receiver.begun()) return;
  // The link to a silent leader lingers, and the choice of a successor would wait for its end.
  const std::shared_ptr<const ShardAssignment> assigned = context_.Assignment();
  const auto* leader = assigned->Find(upstream_->leader);
  if (leader == nullptr || leader->health != Health::kFail) status.linked_to = upstream_->leader;
}

// --- ReplicaReads --------------------------------------------------------------------------------

bool ReplicaReads::IsSound() const {
  return copy_.whole() && copy_.health().ok() && copy_.loading().backup == 0 &&
         !copy_.machine().failed().doubts() && trust_.agreement.ok();
}

// The leader is silent, cannot commit, or is of a release that answers no probes.
bool ReplicaReads::IsLate(Instant now) const {
  constexpr absl::Duration kLongestProbe = absl::Milliseconds(100);
  return asked_ && now - asked_->proves.as_of > kLongestProbe;
}

absl::Duration ReplicaReads::AgeAt(Instant now) const {
  const bool known = trust_.age && trust_.age->copy == copy_.number();
  return known ? now - trust_.age->as_of : absl::InfiniteDuration();
}

bool ReplicaReads::Take(Request& request, bool linked, Instant now) {
  if (!IsSound()) return false;
  const absl::Duration half = request.As<ReplicaRead>()->max_age / 2;
  if (TryAnswer(request, now)) {
    // So the next reads of this kind need not wait.
    wants_probe_ = wants_probe_ || (linked && !asked_ && AgeAt(now) > half);
    return true;
  }
  const ServiceOptions& options = context_.options();
  if (!linked || IsLate(now) || held_.size() >= options.max_waiting ||
      held_bytes_ + request.data.size() > options.max_waiting_bytes / context_.process().copies)
    return false;
  wants_probe_ = true;
  held_bytes_ += request.data.size();
  held_.push_back(std::move(request));
  return true;
}

bool ReplicaReads::TryAnswer(Request& request, Instant now) {
  const SlotId slot = request.slot;
  const absl::Duration max_age = request.As<ReplicaRead>()->max_age;
  const absl::Duration age = AgeAt(request.done.begun);
  if (!trust_.age || age == absl::InfiniteDuration()) return false;
  if (age > max_age) return false;
  const ShardAssignment& assigned = *trust_.age->assigned;
  if (assigned.ShardOf(slot) != assigned.self.shard || !copy_.ledger().Serves(slot)) return false;
  // A leader, and any copy on disk, applies entries before their commit.
  const uint64_t commit_index = copy_.log().committed().offset;
  if (copy_.log().changes().HasChanged(slot, commit_index)) return false;
  if (context_.process().harmful.Refusal(CallName::Kind::kRead, slot, request.data) ||
      replies_.bytes() >= context_.options().max_waiting_bytes / context_.process().copies)
    return false;
  const uint64_t mark = copy_.machine().requests().marks().time;
  const uint64_t time = std::max(MicrosOf(context_.WallTime(now)), mark);
  // Only the leader can end expired data, or judge an error.
  if (time != 0 && copy_.machine().calls().NextWake(slot).value_or(TimeOf(time)) <= TimeOf(time))
    return false;
  absl::StatusOr<std::string> answer = copy_.machine().Read(slot, request.data, time);
  if (!answer.ok()) return false;
  replies_.Add(request.done, {Outcome::Kind::kDone, *std::move(answer), {}});
  return true;
}

uint64_t ReplicaReads::BeginProbe() {
  if (!wants_probe()) return 0;
  wants_probe_ = false;
  asked_ = {++probes_, {context_.Now(), copy_.number(), context_.Assignment()}};
  return probes_;
}

void ReplicaReads::OnProgress(uint64_t proven) {
  if (!asked_ || asked_->number != proven) return;
  const Instant sent = asked_->proves.as_of;
  trust_.age = std::move(asked_->proves);
  asked_.reset();
  wants_probe_ = false;
  held_bytes_ = 0;
  const Instant turn_ends = context_.Now() + TimeSlice::kForRequests;
  for (Request& request : std::exchange(held_, {})) {
    const Instant now = context_.Now();
    const bool taken =
        now < turn_ends && (request.done.begun > sent ? Take(request, /*linked=*/true, now)
                                                      : IsSound() && TryAnswer(request, now));
    if (!taken) Redirect(request);
  }
}

void ReplicaReads::Tick() {
  // A follower probes even if nobody reads here, because the first read may come in an outage.
  constexpr absl::Duration kBetweenProbes = absl::Seconds(1);
  const Instant now = context_.Now();
  if (IsLate(now)) RedirectAll();
  if (context_.process().has_clients && !asked_ && IsSound() && AgeAt(now) >= kBetweenProbes)
    wants_probe_ = true;
}

void ReplicaReads::Reset() {
  asked_.reset();
  wants_probe_ = false;
  RedirectAll();
}

void ReplicaReads::RedirectAll() {
  held_bytes_ = 0;
  for (Request& request : std::exchange(held_, {})) Redirect(request);
}

void ReplicaReads::Redirect(Request& request) {
  const std::optional<Endpoint> leader = context_.Assignment()->ServerOf(request.slot);
  if (!leader) return replies_.Fail(request.done, /*write=*/false, "the slot has moved");
  replies_.Add(request.done, {Outcome::Kind::kElsewhere, "", *leader});
}

}  // namespace clusterkit
