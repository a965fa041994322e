#include "service/leader.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/routing.h"
#include "model/min_copies.h"
#include "model/slot_sets.h"
#include "service/wall_time.h"

namespace clusterkit {

Leader::Leader(ServiceHost& host, PeerLinks& links, Replies& replies, ShardCopy& copy, Epoch term)
    : host_(host),
      links_(links),
      replies_(replies),
      copy_(copy),
      feed_(&copy, term, host.silence()),
      moves_(
          &copy, [&links] { return links.NewId(); }, host.node().options().min_copies,
          host.node().options().CopyTimeout()) {
  feed_.OnInSync({});
  feed_.LimitSnapshots(host.snapshot_rate());
  moves_.departures.LimitRate(host.snapshot_rate());
}

// A sole founder and a restored shard may lead before their cluster has its record.
bool Leader::WritesHeaders(const ClusterView& view) const {
  return view.record() != nullptr || copy_.requests().marks().time > 0 ||
         (view.node_count() == 1 && host_.node().options().allow_record);
}

uint64_t Leader::Time(const ClusterView& view) const {
  if (!WritesHeaders(view)) return 0;
  return std::max(MicrosOf(host_.WallTime()), copy_.requests().marks().time);
}

bool Leader::Execute(Request& request, const ClusterView& view, bool paused) {
  const SlotId slot = request.slot;
  // A slot that was handed off waits for its new owner.
  if (!copy_.ledger().Serves(slot)) return false;
  const uint64_t time = Time(view);
  const bool due = IsDue(slot, time);
  if ((request.write || due) && (paused || !TakesWrites(slot))) return false;
  if (due) Wake(slot, time);
  if (request.pieces != nullptr) {
    *request.pieces = copy_.Lend(slot);
    AnswerRead(request, std::string(), view);
  } else if (!request.write) {
    AnswerRead(request, copy_.Read(slot, request.data), view);
  } else if (request.id.client == 0 || !AnswersRepeat(request, time)) {
    const bool timed = time > 0 || request.id.client != 0;
    const RecordHeader header{timed ? RecordHeader::Form::kTimed : RecordHeader::Form::kPlain, time,
                              request.id};
    Answer(request, copy_.Execute(slot, request.data, header));
    ++unsent_records_;
    unsent_bytes_ += request.data.size();
  }
  return true;
}

bool Leader::AnswersRepeat(Request& request, uint64_t time) {
  using Kind = RequestTable::Verdict::Kind;
  const RequestTable::Verdict verdict = copy_.requests().Judge(request.slot, request.id);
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
  const uint64_t fresh = std::max(time, copy_.requests().marks().horizon + 1);
  const bool early = request.id.since > std::max(fresh, time + kMostLeadMicros);
  if (verdict.kind == Kind::kNew && !early) return false;
  *request.use_since = TimeOf(fresh);
  replies_.Add(request.done, {Outcome::Kind::kRefused,
                              early ? "the write's time is more than a minute ahead of the shard's"
                                    : "the write is too old to tell whether it was executed",
                              {}});
  return true;
}

// The clock is read after the data, so a lease that still holds has covered the read.
void Leader::AnswerRead(Request& request, absl::StatusOr<std::string> answer,
                        const ClusterView& view) {
  const bool may_be_stale =
      request.safety == Safety::kFast && host_.options().reads == ReadMode::kConfirmed;
  const Instant now = host_.Now();
  if (may_be_stale || now < view.reads_until()) return Answer(request, std::move(answer));
  if (view.copies().state == ShardCopies::State::kOff || now >= view.safe_until())
    return replies_.Add(request.done,
                        {Outcome::Kind::kRefused, "another node may have taken over", {}});
  request.safety = Safety::kSafe;
  Answer(request, std::move(answer), feed_.BeginRound());
}

// A replica leaves the in-sync set when it keeps a record waiting, so a slow round gets a record.
// If no replica can be spared, reads go on by lease instead.
void Leader::WatchRounds(const ClusterView& view) {
  constexpr int kTicksBeforeLease = 10;
  const uint64_t round = replies_.awaited_round();
  const bool slow = std::exchange(round_at_tick_, round) == round && round > confirmed_round_;
  slow_ticks_ = slow ? slow_ticks_ + 1 : 0;
  if (slow_ticks_ < 2 || !copy_.health().ok()) return;
  const std::vector<CopyId>& copies = view.copies().must_have;
  const auto answers = [&](const CopyId& copy) {
    return feed_.ConfirmedRound({copy}, view.self().id) >= round;
  };
  if (commit_index_ == copy_.log().end().offset) {
    if (std::ranges::count_if(copies, answers) < MinCopies(host_.node().options(), view)) {
      if (slow_ticks_ >= kTicksBeforeLease) host_.WishLease(ServiceHost::LeaseWish::kSilentCopy);
      return;
    }
    copy_.Write(Record::Kind::kTerm, {}, "");
  }
  held_up_ = copy_.log().end().offset;
}

void Leader::Answer(Request& request, absl::StatusOr<std::string> answer, uint64_t round) {
  if (!answer.ok())
    return replies_.Fail(request.done, request.write, "the data of this node is damaged");
  replies_.Add(request.done, *std::move(answer),
               {copy_.applied().offset, request.write, request.until, round}, request.safety,
               commit_index_);
}

bool Leader::IsDue(SlotId slot, uint64_t time) {
  if (time == 0 || !copy_.health().ok()) return false;
  if (copy_.unasked().Contains(slot)) wakes_.Set(slot, copy_.NextWake(slot));
  return !wakes_.empty() && wakes_.IsDue(slot, TimeOf(time));
}

void Leader::Wake(SlotId slot, uint64_t time) {
  copy_.Write(Record::Kind::kChange, slot, "", {RecordHeader::Form::kWake, time});
}

void Leader::Tick(const ClusterView& view) {
  const uint64_t time = Time(view);
  if (time == 0 || !to_wake_.empty() || copy_.loading().backup != 0) return;
  Common(copy_.unasked(), owned_.In(view)).ForEach([this](SlotId slot) {
    to_wake_.push_back(slot);
  });
  const std::vector<SlotId> due = wakes_.Due(TimeOf(time));
  to_wake_.insert(to_wake_.end(), due.rbegin(), due.rend());
}

void Leader::Work(const ClusterView& view, const Turn& turn) {
  if (load_.HasWork()) load_.Work(owned_.In(view), turn);
  // Records that cannot be committed would only pile up.
  const bool commits =
      view.copies().state == ShardCopies::State::kReady && host_.Now() < view.safe_until();
  if (!commits) to_wake_.clear();
  const uint64_t time = Time(view);
  constexpr int kSlotsBetweenClocks = 16;
  for (int done = 1; !to_wake_.empty(); ++done) {
    const SlotId slot = to_wake_.back();
    to_wake_.pop_back();
    // A slot that has left is asked, too, and has no more time once its data is dropped.
    const bool serves = owned_.In(view).Contains(slot) && copy_.ledger().Serves(slot);
    if (IsDue(slot, time) && serves && TakesWrites(slot)) Wake(slot, time);
    if (done % kSlotsBetweenClocks == 0 && turn.Over()) return;
  }
}

std::optional<uint64_t> Leader::awaited() const {
  if (held_up_ > commit_index_) return held_up_;
  return moves_.awaited() > 0 ? moves_.awaited() : load_.awaited();
}

void Leader::SendRecords() {
  feed_.Drain([this](const CopyFeed::Outgoing& out) {
    if (out.message) {
      links_.Send(out.link, *out.message);
    } else {
      links_.Close(out.link);
    }
  });
  unsent_records_ = unsent_bytes_ = 0;
}

// The followers then work on the beginning of a long batch while this node executes the rest. A
// message and its confirmation cost as much as dozens of records, so short batches stay whole. On
// disk the followers would only sync more often.
void Leader::SendEarly() {
  constexpr size_t kLeastRecords = 64, kEnoughRecords = 256, kEnoughBytes = 16 << 10;
  const bool enough = unsent_records_ >= kEnoughRecords || unsent_bytes_ >= kEnoughBytes;
  if (!enough || unsent_records_ < kLeastRecords || copy_.on_disk()) return;
  feed_.Feed(Turn::Spent());
  SendRecords();
}

bool Leader::AdvanceCommitIndex(const ClusterView& view) {
  const uint64_t before = commit_index_;
  const ShardCopies& copies = view.copies();
  if (copies.state == ShardCopies::State::kReady && copies.term == feed_.term()) {
    const auto safe = copies.SafeUpTo(view.self().id, copy_.kept(), feed_.Confirmed()).value_or(0);
    commit_index_ = std::max(commit_index_, safe);
    copy_.Commit(commit_index_);
    feed_.OnSafe(commit_index_);
    feed_.OnInSync(copies.agreed.members);
    confirmed_round_ =
        std::max(confirmed_round_, feed_.ConfirmedRound(copies.must_have, view.self().id));
  }
  // A lease that holds now shows as well that no successor has acknowledged a write.
  if (replies_.awaited_round() > confirmed_round_ && host_.Now() < view.reads_until())
    confirmed_round_ = feed_.round();
  replies_.OnCommit(commit_index_, confirmed_round_);
  load_.OnCommit(commit_index_);
  if (copies.state == ShardCopies::State::kTooFew)
    replies_.FailAll("too few copies of the data are there");
  return commit_index_ > before;
}

void Leader::Stop() {
  for (const CopyFeed::Progress& replica : feed_.ProgressOfAll()) links_.Close(replica.link);
  for (const LinkId link : moves_.departures.links()) links_.Close(link);
  replies_.FailAll("another node has taken over");
}

}  // namespace clusterkit
