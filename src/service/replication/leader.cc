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

// A replica leaves the in-sync set when it keeps an entry waiting, so a slow round gets an entry.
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
  const NodeId node = record::ReplicaAt(*replica, context_.control().assignment()->self.shard);
  if (const Instant sent = sender_.ConfirmedAfter(link); sent <= now)
    context_.lags().OnRoundTrip(node, now - sent);
  if (confirm.held) context_.lags().Excuse(node, now);
  copy_.machine().Remember(copy_.machine().failed().Judge(confirm.succeeded));
  if (confirm.copied_more) copy_.machine().Remember(copy_.comparison().last_error());
}

void Leader::Wake(SlotId slot, uint64_t time, const ShardAssignment& assigned) {
  const Instant now = context_.Now();
  waiters_.OnChange(slot);
  // Without NextWake() nobody knows whether the slot is due.
  const HarmfulCalls& harmful = context_.process().harmful;
  if (harmful.Refusal(CallName::Kind::kWake, slot) != nullptr ||
      harmful.Refusal(CallName::Kind::kNextWake, slot) != nullptr)
    return wakes_.Rest(slot, time);
  const absl::Status woken = copy_.Execute(slot, "", {RecordHeader::Form::kWake, time}).status();
  window_.OnWritten(copy_.disk().last_change_bytes());
  wakes_.OnWritten();
  if (!copy_.health().ok()) return;
  if (!woken.ok()) {
    OnFailed(slot, "Wake", woken, /*changes=*/true, assigned);
    return wakes_.Rest(slot, time);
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
  notices_.Tell(commits_ ? commit_index_ : UINT64_MAX, now);
  AskIfLeading(now);
  WatchWaiters(assigned, now);
  const uint64_t time = clock_.Time(assigned, now);
  if (time == 0 || copy_.loading().backup != 0) return;
  wakes_.QueueDue(assigned.slots, time);
}

void Leader::Work(const ShardAssignment& assigned, const Turn& turn) {
  if (load_.HasWork()) load_.Work(assigned.slots, turn);
  // Entries that cannot be committed would only pile up.
  const bool commits = assigned.copies->state == ShardCopies::State::kReady &&
                       context_.Now() < assigned.safe_until();
  if (!commits) wakes_.ClearQueue();
  if (!wakes_.MayGoOn(commit_index_)) return;
  const Instant began = context_.Now();
  const uint64_t time = clock_.Time(assigned, began);
  int woken = 0;
  for (Turn::Steps steps(turn); wakes_.has_queued();) {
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
  window_.OnSent(commits_ && copy_.log().end().offset > commit_index_);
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
                         told.offset > 0 &&
                         !context_.lags().EvidenceOn(replica->process, now).stalled;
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
    const uint64_t offset = replica.id == assigned.self.id ? copy_.disk().kept()
                            : told != confirmed.end()      ? told->offset
                                                           : 0;
    copies.push_back(
        {replica.process, offset, std::ranges::any_of(assigned.copies->agreed.members, is_there)});
  }
  const Instant now = context_.Now();
  lag_.Advance({copies, assigned.MinCopies(context_.node().options()), copy_.log().end().offset,
                !HasRoom(), now, context_.process().running.ResumedAt(now)},
               context_.lags());
}

bool Leader::AdvanceCommitIndex(const ShardAssignment& assigned) {
  const uint64_t before = commit_index_;
  const ShardCopies& copies = *assigned.copies;
  if (assigned.CommitsAlone()) copy_.machine().Remember(copy_.machine().failed().JudgeAlone());
  const bool ready = copies.state == ShardCopies::State::kReady && copies.term == sender_.term();
  commits_ = ready || copies.state == ShardCopies::State::kBeginning;
  window_.Limit(commits_ && !assigned.CommitsAlone());
  if (ready && copy_.health().ok()) {
    const std::vector<ConfirmedCopy> confirmed = sender_.Confirmed();
    const auto safe = copies.SafeUpTo(assigned.self.id, copy_.disk().kept(), confirmed).value_or(0);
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
  const uint64_t retained = !commits_ ? UINT64_MAX : expects_follower ? 0 : commit_index_;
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

}  // namespace clusterkit
