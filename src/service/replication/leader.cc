#include "service/replication/leader.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/client_core.h"
#include "service/wall_time.h"

namespace clusterkit {

Leader::Leader(ServiceContext& context, PeerLinks& links, Replies& replies, ShardCopy& copy,
               CopyTrust& trust, Epoch term)
    : context_(context),
      links_(links),
      replies_(replies),
      copy_(copy),
      trust_(trust),
      sender_(&copy, term, context.silence(),
              CopySender::kMostDeferredBytes / context.process().copies),
      moves_(&copy, [&links] { return links.NewId(); }, context.node().options().CopyTimeout()) {
  rounds_.led_at = began_;
  sender_.OnInSync({});
  sender_.UsePings(links.pings());
  sender_.LimitSnapshots(context.snapshot_rate());
  moves_.departures.streams().LimitRate(context.snapshot_rate());
  moves_.departures.AwaitRelease([this](SlotId slot) { return grants_.Release(slot); });
}

// A replica leaves the in-sync set only when it keeps an entry waiting. So if a round of
// confirmations for reads is slow, the leader appends an empty entry.
// If no replica can be spared, reads go on by lease instead.
void Leader::WatchRounds(const ShardAssignment& assigned) {
  uint64_t round = replies_.awaited_round();
  // If no read waits, a silent replica still keeps all copies from knowing the age of their data.
  if (round == 0 && rounds_.asked &&
      context_.Now() - rounds_.asked->second.as_of > health::kLongestIdleRound)
    round = rounds_.asked->first;
  const bool slow =
      std::exchange(rounds_.awaited_at_tick, round) == round && round > rounds_.confirmed;
  rounds_.slow_ticks = slow ? rounds_.slow_ticks + 1 : 0;
  const std::vector<CopyId>& copies = assigned.copies->must_have;
  const auto too_few_answer = [&](uint64_t asked) {
    return std::ranges::count_if(copies, [&](const CopyId& copy) {
             return sender_.ConfirmedRound({copy}, assigned.self.id) >= asked;
           }) < assigned.MinCopies(context_.node().options());
  };
  if (rounds_.given_up != 0 && !too_few_answer(rounds_.given_up)) rounds_.given_up = 0;
  if (rounds_.given_up != 0) context_.RequestLease(ServiceContext::LeaseRequest::kSilentCopy);
  if (rounds_.slow_ticks < health::kTicksOfSlowRound || !copy_.health().ok()) return;
  if (commit_index_ == copy_.log().end().offset) {
    if (too_few_answer(round)) {
      const auto has_failed = [&](const CopyId& copy) {
        const ShardMembers::Replica* node = assigned.Find(copy.node);
        return node == nullptr || node->health == Health::kFail;
      };
      const int limit = std::ranges::any_of(copies, has_failed)
                            ? health::kTicksBeforeLease
                            : health::kTicksBeforeLeaseIfAllOnline;
      if (rounds_.slow_ticks >= limit) rounds_.given_up = round;
      return;
    }
    copy_.Write(Record::Kind::kTerm, {}, "");
  }
  rounds_.held_up = copy_.log().end().offset;
}

bool Leader::HasRoom() const { return !copy_.disk().backlogged() && window_.HasRoom(); }

void Leader::OnConfirm(LinkId link, const ConfirmMessage& confirm) {
  const Instant now = context_.Now();
  sender_.OnConfirm(link, confirm, now);
  const NodeId* replica = sender_.NodeAt(link);
  if (replica == nullptr) return;
  if (confirm.probe != 0)
    sender_.OnProbe(link, confirm.probe, /*leased=*/now < context_.Assignment()->reads_until());
  context_.HearTime(*replica, confirm.time, sender_.ConfirmedAfter(link));
  if (const Instant sent = sender_.ConfirmedAfter(link); sent <= now)
    context_.lags().OnRoundTrip(*replica, now - sent);
  if (confirm.held) context_.lags().Excuse(*replica, now);
  copy_.machine().LatchError(copy_.machine().failed().Judge(confirm.succeeded));
  if (confirm.copied_more) copy_.machine().LatchError(copy_.comparison().last_error());
}

void Leader::Wake(SlotId slot, uint64_t time, const ShardAssignment& assigned) {
  const Instant now = context_.Now();
  waiters_.OnChange(slot);
  // Without NextWake() nobody knows whether the slot is due.
  const HarmfulCalls& harmful = context_.process().harmful;
  if (harmful.Refusal(CallName::Kind::kWake, slot) != nullptr ||
      harmful.Refusal(CallName::Kind::kNextWake, slot) != nullptr)
    return wakes_.BackOff(slot, time);
  const absl::Status woken = copy_.Execute(slot, "", {RecordHeader::Form::kWake, time}).status();
  window_.OnWritten(copy_.disk().last_change_bytes());
  wakes_.OnWritten();
  if (!copy_.health().ok()) return;
  if (!woken.ok()) {
    OnFailed(slot, "Wake", woken, /*changes=*/true, assigned);
    return wakes_.BackOff(slot, time);
  }
  wakes_.OnWoken(slot, time, now);
}

void Leader::Tick(const ShardAssignment& assigned) {
  const Instant now = context_.Now();
  // Grace periods do not add up for one entry, or a dead follower could hold that entry for ever.
  const absl::Duration held =
      std::min(context_.process().running.gap(), now - std::exchange(ticked_at_, now));
  if (held >= health::kLongPause && commit_index_ >= grace_.log_end) {
    grace_.log_end = copy_.log().end().offset;
    grace_.until = now + std::min(held, ServiceContext::LongestCall(context_.node().options())) +
                   health::kLongPause;
  }
  if (const auto uncopied = copy_.machine().TakeUncopied())
    notices_.NoteFailure(uncopied->first, "Copy", uncopied->second);
  moves_.departures.CheckInvariants();
  notices_.Tell(can_commit_ ? commit_index_ : UINT64_MAX, now);
  AskIfLeading(now);
  WatchWaiters(assigned, now);
  const uint64_t time = clock_.Time(assigned, now);
  if (time == 0 || copy_.loading().backup != 0) return;
  wakes_.QueueDue(assigned.slots, time);
}

void Leader::Work(const ShardAssignment& assigned, const TimeSlice& slice) {
  if (load_.HasWork()) load_.Work(assigned.slots, slice);
  // Entries that cannot be committed would only pile up.
  const bool commits = assigned.copies->state == ShardCopies::State::kReady &&
                       context_.Now() < assigned.safe_until();
  if (!commits) wakes_.ClearQueue();
  if (!wakes_.MayGoOn(commit_index_)) return;
  const Instant began = context_.Now();
  const uint64_t time = clock_.Time(assigned, began);
  int woken = 0;
  for (TimeSlice::Steps steps(slice); wakes_.has_queued();) {
    const auto [slot, requested] = wakes_.Next();
    // A slot that has left is asked, too, and has no more time once its data is dropped.
    const bool wakes = wakes_.IsDue(slot, time) && Serves(slot, assigned) && !sender_.Holds(slot);
    if (wakes) {
      Wake(slot, time, assigned);
      wakes_.OnWokenFromQueue();
      if (wakes_.IsDue(slot, time)) requested ? wakes_.QueueForRequest(slot) : wakes_.Queue(slot);
    }
    if (steps.Over() || (wakes && ++woken >= WakeUps::kWithoutRoom && !HasRoom())) return;
    if (wakes && !wakes_.has_requested() && context_.Now() - began >= WakeUps::kTimePerCommit)
      return;
  }
}

std::optional<uint64_t> Leader::awaited() const {
  if (rounds_.held_up > commit_index_) return rounds_.held_up;
  if (!HasRoom() && window_.oldest() > commit_index_) return window_.oldest();
  if (wakes_.last_entry() > commit_index_) return wakes_.last_entry();
  // The moves rest during a handover, and do not hear of commits.
  return moves_.awaited() > commit_index_ ? moves_.awaited() : load_.awaited();
}

void Leader::SendRecords() {
  sender_.Drain([this](const CopySender::Outgoing& out) {
    if (out.message) {
      links_.Send(out.link, *out.message);
    } else {
      links_.Close(out.link);
    }
  });
  window_.OnSent(can_commit_ && copy_.log().end().offset > commit_index_);
}

// The first in-sync set of a term does not wait for a replica that is a moment late, but the log
// does, and so does a refusal for lack of space.
ptrdiff_t Leader::ExpectedFollowers(const ShardAssignment& assigned) const {
  if (ticked_at_ - began_ >= absl::Milliseconds(500)) return 0;
  const auto is_online = [&](const ShardMembers::Replica& replica) {
    return replica.primary == assigned.self.id && replica.health == Health::kOnline;
  };
  return std::ranges::count_if(assigned.replicas, is_online);
}

// A replica that is outside the in-sync set for being late or far still takes all entries, and
// enters the set when a full one fails. So its space counts, too.
bool Leader::LacksSpace(const ShardAssignment& assigned, Instant now) const {
  const Instant since = AwaitsNews(now) ? Instant::InfinitePast() : now - health::kSampleValidity;
  const int own = context_.process().disk->low() ? 1 : 0;
  if (own + sender_.CountLowOnSpace(assigned.copies->must_have, since) == 0) return false;
  const ptrdiff_t expected = ExpectedFollowers(assigned);
  std::vector<CopyId> copies = assigned.copies->must_have;
  for (const ConfirmedCopy& told : sender_.Confirmed()) {
    const ShardMembers::Replica* replica = assigned.Find(told.copy.node);
    const bool follows = replica != nullptr && replica->health == Health::kOnline &&
                         told.offset > 0 && !context_.lags().EvidenceOn(replica->id, now).stalled;
    if (follows && !std::ranges::contains(copies, told.copy.node, &CopyId::node))
      copies.push_back(told.copy);
  }
  if (context_.options().placement.min_zones > 1 && std::ssize(copies) > expected) {
    std::set<std::string_view> zones, with_room;
    for (const CopyId& copy : copies) {
      const ShardMembers::Replica* replica = assigned.Find(copy.node);
      if (replica == nullptr) continue;
      zones.insert(replica->zone);
      if ((copy.node == assigned.self.id ? own : sender_.CountLowOnSpace({copy}, since)) == 0)
        with_room.insert(replica->zone);
    }
    if (zones.size() > 1 && with_room.size() <= 1) return true;
  }
  return std::max(std::ssize(copies), expected + 1) - own - sender_.CountLowOnSpace(copies, since) <
         std::max(assigned.MinCopies(context_.node().options()), 1);
}

void Leader::WatchLag(const ShardAssignment& assigned,
                      const std::vector<ConfirmedCopy>& confirmed) {
  absl::InlinedVector<health::LagMeter::Copy, 4> copies;
  for (const ShardMembers::Replica& replica : assigned.replicas) {
    const auto is_there = [&](const CopyId& copy) { return copy.node == replica.id; };
    const auto told = std::ranges::find_if(confirmed, is_there, &ConfirmedCopy::copy);
    const uint64_t offset = replica.id == assigned.self.id ? copy_.disk().durable_offset()
                            : told != confirmed.end()      ? told->offset
                                                           : 0;
    copies.push_back(
        {replica.id, offset, std::ranges::any_of(assigned.copies->agreed.members, is_there)});
  }
  const Instant now = context_.Now();
  lag_.Advance({copies, assigned.MinCopies(context_.node().options()), copy_.log().end().offset,
                !HasRoom(), now, context_.process().running.ResumedAt(now)},
               context_.lags());
}

bool Leader::AdvanceCommitIndex(const ShardAssignment& assigned) {
  const uint64_t before = commit_index_;
  const ShardCopies& copies = *assigned.copies;
  if (assigned.CommitsAlone()) copy_.machine().LatchError(copy_.machine().failed().JudgeAlone());
  const bool ready = copies.state == ShardCopies::State::kReady && copies.term == sender_.term();
  can_commit_ = ready || copies.state == ShardCopies::State::kBeginning;
  window_.Limit(can_commit_ && !assigned.CommitsAlone());
  if (ready && copy_.health().ok()) {
    const std::vector<ConfirmedCopy> confirmed = sender_.Confirmed();
    const auto safe =
        copies.SafeUpTo(assigned.self.id, copy_.disk().durable_offset(), confirmed).value_or(0);
    WatchLag(assigned, confirmed);
    commit_index_ = std::max(commit_index_, safe);
    copy_.log().Commit(commit_index_);
    FailedCalls& failed = copy_.machine().failed();
    if (!failed.JudgeAlone().ok() &&
        failed.HasUntried(std::min(commit_index_, sender_.SkippedByAll(copies.must_have))))
      replies_.FailErrors(FailedCalls::BlamesRequest,
                          "the request has failed here, and no other copy has tried it");
    failed.OnCommit(commit_index_);
    sender_.OnSafe(commit_index_);
    sender_.OnInSync(copies.agreed.members);
    rounds_.confirmed =
        std::max(rounds_.confirmed, sender_.ConfirmedRound(copies.must_have, assigned.self.id));
  }
  const ptrdiff_t expected = ExpectedFollowers(assigned);
  const bool expects_follower = expected > 0 && std::ssize(sender_.Confirmed()) < expected;
  const uint64_t retained = !can_commit_ ? UINT64_MAX : expects_follower ? 0 : commit_index_;
  copy_.log().Retain(retained);
  window_.Release(retained);
  // A lease that holds now shows as well that no successor has acknowledged a write.
  if (replies_.awaited_round() > rounds_.confirmed && context_.Now() < assigned.reads_until())
    rounds_.confirmed = sender_.round();
  replies_.OnCommit(commit_index_, rounds_.confirmed);
  if (sender_.has_probes() && ready && context_.Now() < assigned.safe_until())
    sender_.AnswerProbes(context_.Now() < assigned.reads_until() ? sender_.round()
                                                                 : rounds_.confirmed);
  if (ready) NoteIfLeading(assigned);
  load_.OnCommit(commit_index_);
  grants_.OnCommit(commit_index_);
  if (copies.state == ShardCopies::State::kTooFew)
    replies_.FailAll("too few copies of the data are there");
  if (commit_index_ > before) wakes_.OnCommit();
  return commit_index_ > before;
}

void Leader::Stop() {
  for (const CopySender::Progress& replica : sender_.ProgressOfAll()) links_.Close(replica.link);
  for (const LinkId link : moves_.departures.targets().links()) links_.Close(link);
  replies_.FailAll("another node has taken over");
  waiters_.RefuseAllBut({}, "another node has taken over");
}

bool Leader::Execute(Request& request, const ShardAssignment& assigned, bool paused, Instant now) {
  const SlotId slot = request.slot;
  // A slot that was handed off waits for its new owner.
  if (!copy_.ledger().Serves(slot)) return false;
  const uint64_t time = clock_.Time(assigned, now);
  const auto may_write = [&] {
    return !paused && TakesWrites(slot) && !clock_.AwaitsClocks(assigned);
  };
  if (wakes_.IsDue(slot, time)) {
    if (!may_write()) return false;
    // Work() goes on with a slot that one wake-up has not finished.
    if (!wakes_.IsUnfinished(slot) && (!can_commit_ || wakes_.HasTimeForRequest())) {
      const Instant began = context_.Now();
      Wake(slot, time, assigned);
      wakes_.OnWokenForRequest(context_.Now() - began);
    }
    if (wakes_.IsDue(slot, time)) return wakes_.QueueForRequest(slot), false;
  }
  if (request.pieces != nullptr) {
    *request.pieces = copy_.machine().Lend(slot);
    AnswerRead(request, std::string(), assigned, now);
    return true;
  }
  if (!request.write) return Refuses(request) || Read(request, assigned, may_write(), time, now);
  if (!may_write()) return false;
  if (request.id.client != 0 && AnswersRepeat(request, time)) return true;
  if (Refuses(request)) return true;
  if (!LacksSpace(assigned, now) ||
      copy_.machine().calls().Frees({slot, request.data, {}, TimeOf(time)})) {
    Write(request, assigned, time);
    return true;
  }
  // A refusal is final for the client, and the disks may have got room while this node was paused.
  if (AwaitsNews(now)) return false;
  replies_.Add(request.done,
               {Outcome::Kind::kRefused,
                "the disks of this shard are nearly full: delete data, add a node, or enlarge them",
                {},
                absl::StatusCode::kResourceExhausted});
  return true;
}

bool Leader::AnswersRepeat(Request& request, uint64_t time) {
  using Kind = RequestTable::Verdict::Kind;
  const RequestTable::Verdict verdict = copy_.machine().requests().Judge(request.slot, request.id);
  if (verdict.kind == Kind::kRepeat) {
    // The first attempt may not be committed yet, so its answer waits as a new one would.
    Answer(request, std::string(verdict.answer));
    return true;
  }
  if (verdict.kind == Kind::kAnswered) {
    replies_.Add(request.done, {Outcome::Kind::kUnknown, "the client has given this write up", {}});
    return true;
  }
  // A write from the far future would take the horizon there when it is forgotten.
  const uint64_t fresh = std::max(time, copy_.machine().requests().marks().horizon + 1);
  const bool early = request.id.since > std::max(fresh, time + kMostLeadMicros);
  if (verdict.kind == Kind::kNew && !early) return false;
  *request.use_since = TimeOf(fresh);
  replies_.Add(request.done, {Outcome::Kind::kRefused,
                              early ? "the write's time is more than a minute ahead of the shard's"
                                    : "the write is too old to tell whether it was executed",
                              {}});
  return true;
}

bool Leader::Refuses(Request& request) {
  const CallName::Kind kind = request.write ? CallName::Kind::kApply : CallName::Kind::kRead;
  const absl::Status* harm = context_.process().harmful.Refusal(kind, request.slot, request.data);
  if (harm == nullptr) return false;
  replies_.Add(request.done,
               {Outcome::Kind::kRefused, std::string(harm->message()), {}, harm->code()});
  return true;
}

void Leader::Write(Request& request, const ShardAssignment& assigned, uint64_t time) {
  const bool timed = time > 0 || request.id.client != 0;
  absl::StatusOr<std::string> answer = copy_.Execute(
      request.slot, request.data,
      {timed ? RecordHeader::Form::kTimed : RecordHeader::Form::kPlain, time, request.id});
  window_.OnWritten(std::max(request.data.size(), copy_.disk().last_change_bytes()));
  waiters_.OnChange(request.slot);
  if (answer.ok()) grants_.OnWritten(copy_.log().end().offset, request.slot, request.data, *answer);
  if (!answer.ok() && copy_.health().ok()) {
    OnFailed(request.slot, "Apply", answer.status(), /*changes=*/true, assigned);
    if (!assigned.CommitsAlone()) request.safety = Safety::kSafe;
  }
  Answer(request, std::move(answer));
}

void Leader::OnFailed(SlotId slot, const char* call, const absl::Status& error, bool changes,
                      const ShardAssignment& assigned) {
  FailedCalls& failed = copy_.machine().failed();
  failed.OnFailed(copy_.log().end().offset, error);
  if (changes) failed.Doubt(slot, copy_.log().end().offset);
  if (assigned.CommitsAlone()) copy_.machine().LatchError(failed.JudgeAlone());
  // For a query, an error may be an everyday answer.
  if (changes || absl::IsInternal(error)) notices_.NoteFailure(slot, call, error);
}

void Leader::Answer(Request& request, absl::StatusOr<std::string> answer, uint64_t round) {
  if (!copy_.health().ok())
    return replies_.Fail(request.done, request.write, "the data of this node is damaged");
  // The request waits for the other copies, and has not waited while it ran.
  if (const auto& slow = copy_.machine().calls().slow()) request.until = request.until + slow->took;
  if (request.write && request.safety == Safety::kFast && can_commit_) {
    // A long call may outlast the exclusive part of the lease. A commit still settles the write.
    const ShardAssignment& assigned = *context_.control().assignment();
    const Instant now = context_.Now();
    if (now >= assigned.serve_until() && now < assigned.safe_until())
      request.safety = Safety::kSafe;
  }
  constexpr size_t kMostErrorBytes = 4096;
  const absl::StatusCode error = answer.status().code();
  replies_.Add(request.done,
               answer.ok() ? *std::move(answer)
                           : std::string(answer.status().message().substr(0, kMostErrorBytes)),
               {copy_.log().applied().offset, request.write, request.until, round, error},
               request.safety, commit_index_);
}

bool Leader::Read(Request& request, const ShardAssignment& assigned, bool may_write, uint64_t time,
                  Instant began) {
  absl::StatusOr<std::string> answer = copy_.machine().Read(request.slot, request.data, time);
  // A read that begins to wait shows nothing, so it needs no round. But if this node may have been
  // cut off, the read takes the way of any safe read, whose failure tells the client of the outage.
  if (auto* read = request.As<WaitingRead>();
      read != nullptr && answer.ok() && *answer == read->until_not && HasLedLately(began)) {
    waiters_.Add(request, *read);
    return true;
  }
  if (request.As<PageRead>() != nullptr && answer.ok())
    answer = ReadPage(request, *std::move(answer), assigned, time, began);
  // Amid a rolling upgrade, a follower may know a query that this healthy copy does not.
  const bool unknown =
      absl::IsInvalidArgument(answer.status()) || absl::IsUnimplemented(answer.status());
  if (!answer.ok() && !unknown && copy_.health().ok()) {
    if (assigned.CommitsAlone()) {
      if (!FailedCalls::BlamesRequest(answer.status())) copy_.machine().LatchError(answer.status());
    } else {
      request.safety = Safety::kSafe;
      if (!may_write) return false;
      if (!copy_.machine().failed().IsUsual(answer.status(), began)) {
        copy_.Refer(request.slot, request.data, time);
        window_.OnWritten(request.data.size());
        OnFailed(request.slot, "Read", answer.status(), /*changes=*/false, assigned);
      }
    }
  }
  AnswerRead(request, std::move(answer), assigned, began);
  return true;
}

// A slot that needs more than its query ends the page. The next request begins with that slot, and
// takes the way of any read.
std::string Leader::ReadPage(const Request& request, std::string first,
                             const ShardAssignment& assigned, uint64_t time, Instant began) {
  constexpr size_t kHeadBytes = 8;  // Of an answer in a page, with that of the page.
  const size_t most = std::min(request.As<PageRead>()->max_bytes, size_t{256} << 10);
  size_t bytes = first.empty() ? 0 : first.size() + kHeadBytes, last = bytes;
  client::Page page{.next = request.slot.value + 1U};
  if (!first.empty()) page.answers.emplace_back(request.slot, std::move(first));
  // A query whose answer finds no room runs again, so the last answer stands for the next one.
  for (; page.next < kSlotCount && bytes + last <= most; ++page.next) {
    const SlotId slot{static_cast<uint16_t>(page.next)};
    const Instant now = context_.Now();
    if (now - began >= TimeSlice::kForRequests || !Serves(slot, assigned) ||
        wakes_.IsDue(slot, time) ||
        context_.process().harmful.Refusal(CallName::Kind::kRead, slot, request.data))
      break;
    absl::StatusOr<std::string> answer = copy_.machine().Read(slot, request.data, time);
    if (!answer.ok()) break;
    if (answer->empty()) continue;
    last = answer->size() + kHeadBytes;
    if (bytes > 0 && bytes + last > most) break;
    bytes += last;
    page.answers.emplace_back(slot, *std::move(answer));
  }
  return client::FormatPage(page);
}

// This runs before the entries of a batch are sent, so a changed answer leaves with that of its
// write.
void Leader::ReviewWaiters(const ShardAssignment& assigned) {
  if (!waiters_.has_stale()) return;
  const TimeSlice slice = context_.NewTimeSlice();
  const Instant now = context_.Now();
  const uint64_t time = clock_.Time(assigned, now);
  const ServiceOptions& options = context_.options();
  const auto review = [&](SlotId slot, const std::string& query, const std::string& known,
                          Waiters::Group& group) {
    if (!Serves(slot, assigned) ||
        context_.process().harmful.Refusal(CallName::Kind::kRead, slot, query) ||
        2 * replies_.waiting() >= options.max_waiting ||
        2 * replies_.bytes() >= options.max_waiting_bytes / context_.process().copies)
      return waiters_.Refuse(group, "the slot has changed: ask again");
    if (wakes_.IsDue(slot, time)) return wakes_.QueueForRequest(slot), waiters_.Postpone(slot);
    absl::StatusOr<std::string> answer = copy_.machine().Read(slot, query, time);
    if (!answer.ok()) return waiters_.Refuse(group, "the query has failed: ask again");
    if (*answer == known) return;
    Request all(false, slot, "", Safety::kSafe, Waiters::Join(group), nullptr);
    all.until = now + options.patience;
    AnswerRead(all, std::move(answer), assigned, now);
  };
  for (TimeSlice::Steps steps(slice); waiters_.has_stale();) {
    waiters_.ReviewNext(review);
    if (steps.Over()) return;
  }
}

// The tick sends each idle replica a message anyway, so this round costs next to nothing.
void Leader::AskIfLeading(Instant now) {
  constexpr absl::Duration kBetweenRounds = absl::Milliseconds(250);
  if (!context_.process().has_clients || rounds_.asked || now - rounds_.led_at < kBetweenRounds)
    return;
  rounds_.asked = {sender_.BeginRound(), {now, copy_.number(), context_.Assignment()}};
}

void Leader::NoteIfLeading(const ShardAssignment& assigned) {
  if (!rounds_.asked) return;
  auto& [round, proof] = *rounds_.asked;
  const Instant now = context_.Now();
  if (now >= assigned.safe_until() || (round > rounds_.confirmed && now >= assigned.reads_until()))
    return;
  rounds_.led_at = proof.as_of;
  trust_.age = std::move(proof);
  rounds_.asked.reset();
}

void Leader::WatchWaiters(const ShardAssignment& assigned, Instant now) {
  SlotSet served = now < assigned.safe_until() && HasLedLately(now) ? assigned.slots : SlotSet();
  served.Remove(copy_.ledger().away());
  waiters_.RefuseAllBut(served, "another node may have taken over");
  waiters_.Tick(now);
}

// The clock is read after the data, so a lease that still holds has covered the read. If the lease
// has ended since the read `began`, a round shows that no successor had taken over by then.
void Leader::AnswerRead(Request& request, absl::StatusOr<std::string> answer,
                        const ShardAssignment& assigned, Instant began) {
  const bool may_be_stale = request.safety == Safety::kFast &&
                            context_.options().reads == ReadMode::kConfirmed &&
                            context_.Now() < assigned.serve_until();
  if (may_be_stale || context_.Now() < assigned.reads_until())
    return Answer(request, std::move(answer));
  if (assigned.copies->state == ShardCopies::State::kOff || began >= assigned.safe_until())
    return replies_.Add(request.done,
                        {Outcome::Kind::kRefused, "another node may have taken over", {}});
  request.safety = Safety::kSafe;
  Answer(request, std::move(answer), sender_.BeginRound());
}

// --- EntryClock ----------------------------------------------------------------------------------

// The time of entries never goes back. Were it to stand still until the clock reaches a mark that
// is far ahead, no data would end meanwhile. So it goes on from that mark.
uint64_t EntryClock::Time(const ShardAssignment& assigned, Instant now) {
  constexpr absl::Duration kLongestStall = absl::Seconds(5);
  const uint64_t mark = copy_.machine().requests().marks().time;
  if (!context_.ports().wall_clock) return mark;
  absl::Time time = context_.WallTime(now);
  if (ahead_) time = std::max(time, ahead_->first + (now - ahead_->second));
  if (TimeOf(mark) - time > kLongestStall && !AwaitsClocks(assigned)) {
    ahead_ = {TimeOf(mark), now};
    notices_.Set(absl::OutOfRangeError(absl::StrCat(
        "a wrong clock has put the time of this shard ",
        absl::FormatDuration(absl::Trunc(TimeOf(mark) - time, absl::Seconds(1))),
        " ahead. The time goes on from there, so new data still ends after its span")));
  }
  return std::max(MicrosOf(time), mark);
}

// A process that has just started must not stamp a time that no other clock has vouched for.
bool EntryClock::AwaitsClocks(const ShardAssignment& assigned) const {
  return assigned.copies->state == ShardCopies::State::kBeginning && context_.ports().wall_clock &&
         !context_.process().clock.has_peers();
}

}  // namespace clusterkit
