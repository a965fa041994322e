#include "engine/record/leases.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "base/visits.h"

namespace clusterkit::record {
namespace {

// The row that `seat` leads in that version, or null.
const Row* RowLedBy(const Seat& seat, const Version& version) {
  const Member* member = version.content->Find(seat.node);
  if (member == nullptr || member->seat != seat) return nullptr;
  const Row* row = version.content->Find(member->shard);
  return row->primary == seat.node ? row : nullptr;
}

// The node may take itself for the owner of slots that the version gives to another.
bool IsStale(const Promise& promise, const Version& version) {
  const Row* row = RowLedBy(promise.to, version);
  return row == nullptr || row->shard != promise.shard || row->fenced_at > promise.told;
}

}  // namespace

Promises::Promises(const Consensus::State& state, const std::vector<Promise>& saved, Instant until,
                   Instant short_until) {
  for (const Promise& promise : saved) held_.emplace(promise.to, Held{promise, until});
  const Content& content = *state.accepted->content;
  for (const Row& row : content.rows) {
    const Seat& seat = content.Find(row.primary)->seat;
    const Promise assumed{seat, row.shard, state.committed->stamp.number, state.accepted->stamp};
    Held held{assumed, until};
    if (content.short_promises && content.IsHosted(seat.node)) {
      held.long_until = Instant::InfinitePast();
      held.short_until = short_until;
    }
    // A stale promise to a primary that is still in office may have been renewed since.
    held_.try_emplace(seat, held).first->second.promise.stamp = assumed.stamp;
  }
  for (const auto& [seat, held] : held_) {
    by_shard_.emplace(held.promise.shard, seat);
    by_told_.emplace(held.promise.told, seat);
  }
}

void Promises::Hold(const Held& held) {
  const Seat& seat = held.promise.to;
  const auto [at, added] = held_.try_emplace(seat, held);
  const Held before = std::exchange(at->second, held);
  at->second.until = std::max(held.until, before.until);
  at->second.long_until = std::max(held.long_until, before.long_until);
  at->second.short_until = std::max(held.short_until, before.short_until);
  if (!added && before.promise.shard == held.promise.shard &&
      before.promise.told == held.promise.told)
    return;
  by_shard_.erase({before.promise.shard, seat});
  by_told_.erase({before.promise.told, seat});
  by_shard_.emplace(held.promise.shard, seat);
  by_told_.emplace(held.promise.told, seat);
}

Grade Promises::Allows(const Report& primary, const Version& version, Instant now) {
  const Content& content = *version.content;
  const Row* row = RowLedBy(primary.seat, version);
  if (row == nullptr || content.phase != Content::Phase::kInForce) return Grade::kNone;
  if (primary.told < std::max({row->fenced_at, row->seized_at, content.voters_at}))
    return Grade::kNone;
  Grade grade = primary.confirms_reads() ? Grade::kServe : Grade::kReads;
  absl::InlinedVector<Seat, 4> rivals;
  // The row of a member is never another's, and a fence keeps the slots of its former life away.
  auto of_shard = content.group ? by_shard_.end() : by_shard_.lower_bound({row->shard, {}});
  for (; of_shard != by_shard_.end() && of_shard->first == row->shard; ++of_shard)
    rivals.push_back(of_shard->second);
  for (auto old = by_told_.begin(); old != by_told_.end() && old->first < row->seized_at; ++old)
    rivals.push_back(old->second);
  CountVisits(rivals.size());
  for (const Seat& seat : rivals) {
    const Held& held = held_.at(seat);
    const Promise& other = held.promise;
    if (seat == primary.seat || now >= held.until || !IsStale(other, version)) continue;
    awaited_[seat].emplace(primary.seat.node, row->shard);
    const bool fenced = row->elected_process != 0 && other.told >= row->unvouched_at;
    if (fenced && now >= std::max(held.long_until, held.short_until)) continue;
    if (!fenced || !held.confirms_reads) return Grade::kNone;
    grade = Grade::kSafe;
  }
  return grade;
}

Grade Promises::Back(const Report& primary, const Version& durable, const Version& accepted,
                     Instant until, Instant now, Instant short_until) {
  Grade grade = Allows(primary, durable, now);
  if (accepted.stamp != durable.stamp) grade = std::min(grade, Allows(primary, accepted, now));
  if (grade == Grade::kNone) return grade;
  Held held{{primary.seat, RowLedBy(primary.seat, accepted)->shard, primary.told, durable.stamp},
            until,
            primary.confirms_reads()};
  if (accepted.content->IsHosted(primary.seat.node)) {
    held.long_until = Instant::InfinitePast();
    held.short_until = short_until;
  }
  Hold(held);
  return grade;
}

bool Promises::Drop(const Version& accepted, Instant now,
                    absl::FunctionRef<bool(const Promise&)> void_now) {
  const auto pause = [](size_t promises, absl::Duration each) {
    return promises <= kFewPromises ? absl::ZeroDuration() : each * std::min(promises, kSlice);
  };
  absl::btree_set<Seat> ended;
  const auto look = [&](const Held& held) {
    if (now >= held.until || void_now(held.promise)) ended.insert(held.promise.to);
  };
  if (now >= next_look_at_all_) {
    next_look_at_all_ = now + pause(held_.size(), absl::Milliseconds(1));
    held_sweep_.Step(held_, [&](const Seat&, const Held& held) { look(held); });
  }
  if (now >= next_look_) {
    awaited_sweep_.Step(awaited_, [&](const Seat& seat, const Waiters&) { look(held_.at(seat)); });
    // The promises to one host end together, and no timer would bring the next look.
    if (std::ranges::any_of(ended, [this](const Seat& seat) { return awaited_.contains(seat); })) {
      CountVisits(awaited_.size());
      for (const auto& [seat, waiters] : awaited_) look(held_.at(seat));
    }
    next_look_ = now + pause(awaited_.size(), absl::Microseconds(100));
  }
  bool stale = false;
  for (const Seat& seat : ended) {
    const Promise promise = held_.extract(seat).mapped().promise;
    stale = stale || IsStale(promise, accepted);
    by_shard_.erase({promise.shard, seat});
    by_told_.erase({promise.told, seat});
    if (auto waiters = awaited_.extract(seat)) released_.merge(waiters.mapped());
  }
  return stale;
}

bool Promises::Upholds(const Fence& fence, Instant now,
                       absl::FunctionRef<bool(const Promise&)> void_now) const {
  auto life = held_.lower_bound({fence.from, 0});
  for (; life != held_.end() && life->first.node == fence.from; ++life) {
    const Held& held = life->second;
    if (held.promise.told < fence.at && now < held.until && !void_now(held.promise)) return true;
  }
  return false;
}

std::vector<Promise> Promises::ToSave(const Version& accepted, Instant now) const {
  const Content& content = *accepted.content;
  std::vector<Promise> promises;
  for (const auto& [seat, held] : held_) {
    const bool longer =
        content.short_promises && now < held.long_until && content.IsHosted(seat.node);
    if (longer || IsStale(held.promise, accepted)) promises.push_back(held.promise);
  }
  return promises;
}

void Backing::OnAnswer(const Seat& voter, Stamp stamp, Instant until, Grade grade) {
  if (stamp < floor_) return;
  auto& [life, ends] = until_[voter.node];
  if (std::exchange(life, voter.life) != voter.life) ends = {};
  if (grade >= Grade::kSafe) ends.safe = std::max(ends.safe, until);
  if (grade >= Grade::kServe) ends.serve = std::max(ends.serve, until);
  if (grade >= Grade::kReads) ends.reads = std::max(ends.reads, until);
}

void Backing::EndReads() {
  for (auto& [voter, answer] : until_) answer.second.reads = Instant::InfinitePast();
}

void Backing::EndExclusion() {
  EndReads();
  for (auto& [voter, answer] : until_) answer.second.serve = Instant::InfinitePast();
}

ServeLease::Ends Backing::Ends(const VoterList& voters) const {
  using Ends = ServeLease::Ends;
  const auto by_quorum = [&](Instant Ends::* part) {
    const auto end_of = [&](const Seat& voter) {
      const auto found = until_.find(voter.node);
      const bool answered = found != until_.end() && found->second.first == voter.life;
      return answered ? found->second.second.*part : Instant::InfinitePast();
    };
    absl::InlinedVector<Instant, 5> votes;
    for (const Seat& voter : voters) {
      if (!voters.swap || !voters.swap->Has(voter)) votes.push_back(end_of(voter));
    }
    if (voters.swap)
      votes.push_back(std::min(end_of(voters.swap->outgoing), end_of(voters.swap->incoming)));
    std::ranges::sort(votes, std::greater<>());
    return votes[votes.size() / 2];
  };
  return {by_quorum(&Ends::reads), by_quorum(&Ends::serve), by_quorum(&Ends::safe)};
}

bool IsWithin(const ServeLease& lease, const ServeLease::Ends& ends, Instant now) {
  return lease.reads_until() <= std::max(now, ends.reads) &&
         lease.until() <= std::max(now, ends.serve) &&
         lease.safe_until() <= std::max(now, ends.safe);
}

}  // namespace clusterkit::record
