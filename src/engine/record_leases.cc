#include "engine/record_leases.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"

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

Promises::Promises(const Consensus::State& state, const std::vector<Promise>& saved,
                   Instant until) {
  for (const Promise& promise : saved) held_.emplace(promise.to, Held{promise, until});
  const Content& content = *state.accepted->content;
  for (const Row& row : content.rows) {
    const Seat& seat = content.Find(row.primary)->seat;
    const Promise assumed{seat, row.shard, state.committed->stamp.number, state.accepted->stamp};
    // A stale promise to a primary that is still in office may have been renewed since.
    held_.try_emplace(seat, Held{assumed, until}).first->second.promise.stamp = assumed.stamp;
  }
}

Grade Promises::Allows(const Report& primary, const Version& version, Instant now) const {
  const Content& content = *version.content;
  const Row* row = RowLedBy(primary.seat, version);
  if (row == nullptr || content.phase != Content::Phase::kInForce) return Grade::kNone;
  if (primary.told < std::max({row->fenced_at, row->seized_at, content.voters_at}))
    return Grade::kNone;
  Grade grade = primary.confirms_reads() ? Grade::kServe : Grade::kReads;
  for (const auto& [seat, held] : held_) {
    const Promise& other = held.promise;
    const bool rival =
        (other.shard == row->shard || other.told < row->seized_at) && seat != primary.seat;
    if (!rival || now >= held.until || !IsStale(other, version)) continue;
    const bool fenced = row->elected_process != 0 && other.told >= row->unvouched_at;
    if (!fenced || !held.confirms_reads) return Grade::kNone;
    grade = Grade::kSafe;
  }
  return grade;
}

Grade Promises::Back(const Report& primary, const Version& durable, const Version& accepted,
                     Instant until, Instant now) {
  Grade grade = Allows(primary, durable, now);
  if (accepted.stamp != durable.stamp) grade = std::min(grade, Allows(primary, accepted, now));
  if (grade == Grade::kNone) return grade;
  Held& held = held_.try_emplace(primary.seat, Held{{}, until}).first->second;
  held = {{primary.seat, RowLedBy(primary.seat, accepted)->shard, primary.told, durable.stamp},
          std::max(until, held.until),
          primary.confirms_reads()};
  return grade;
}

bool Promises::Drop(const Version& accepted, Instant now,
                    absl::FunctionRef<bool(const Promise&)> void_now) {
  bool stale = false;
  absl::erase_if(held_, [&](const auto& entry) {
    const Held& held = entry.second;
    if (now < held.until && !void_now(held.promise)) return false;
    stale = stale || IsStale(held.promise, accepted);
    return true;
  });
  return stale;
}

std::vector<Promise> Promises::Stale(const Version& accepted) const {
  std::vector<Promise> stale;
  for (const auto& [seat, held] : held_) {
    if (IsStale(held.promise, accepted)) stale.push_back(held.promise);
  }
  return stale;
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

ServeLease::Ends Backing::Ends(const std::vector<Seat>& voters) const {
  using Ends = ServeLease::Ends;
  absl::InlinedVector<Ends, 5> all;
  for (const Seat& voter : voters) {
    const auto found = until_.find(voter.node);
    const bool answered = found != until_.end() && found->second.first == voter.life;
    all.push_back(answered ? found->second.second : Ends());
  }
  const auto by_majority = [&](Instant Ends::*part) {
    std::ranges::sort(all, std::greater<>(), part);
    return all[all.size() / 2].*part;
  };
  return {by_majority(&Ends::reads), by_majority(&Ends::serve), by_majority(&Ends::safe)};
}

bool IsWithin(const ServeLease& lease, const ServeLease::Ends& ends, Instant now) {
  return lease.reads_until() <= std::max(now, ends.reads) &&
         lease.until() <= std::max(now, ends.serve) &&
         lease.safe_until() <= std::max(now, ends.safe);
}

}  // namespace clusterkit::record
