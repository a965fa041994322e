#include "engine/record_leases.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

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

bool Promises::Allows(const Report& primary, const Version& version, Instant now) const {
  const Content& content = *version.content;
  const Row* row = RowLedBy(primary.seat, version);
  if (row == nullptr || content.phase != Content::Phase::kInForce) return false;
  if (primary.told < std::max({row->fenced_at, row->seized_at, content.voters_at})) return false;
  return std::ranges::none_of(held_, [&](const auto& entry) {
    const Promise& other = entry.second.promise;
    const bool rival = other.shard == row->shard || other.told < row->seized_at;
    return rival && other.to != primary.seat && now < entry.second.until && IsStale(other, version);
  });
}

bool Promises::Back(const Report& primary, const Version& durable, const Version& accepted,
                    Instant until, Instant now) {
  if (!Allows(primary, durable, now)) return false;
  if (accepted.stamp != durable.stamp && !Allows(primary, accepted, now)) return false;
  Held& held = held_.try_emplace(primary.seat, Held{{}, until}).first->second;
  held = {{primary.seat, RowLedBy(primary.seat, accepted)->shard, primary.told, durable.stamp},
          std::max(until, held.until)};
  return true;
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

void Backing::OnAnswer(const Seat& voter, Stamp stamp, Instant until) {
  if (stamp < floor_) return;
  auto& [life, end] = until_.try_emplace(voter.node, voter.life, until).first->second;
  end = std::exchange(life, voter.life) == voter.life ? std::max(end, until) : until;
}

Instant Backing::End(const std::vector<Seat>& voters) const {
  std::vector<Instant> ends;
  ends.reserve(voters.size());
  for (const Seat& voter : voters) {
    const auto found = until_.find(voter.node);
    const bool answered = found != until_.end() && found->second.first == voter.life;
    ends.push_back(answered ? found->second.second : Instant::InfinitePast());
  }
  std::ranges::sort(ends, std::greater<>());
  return ends[voters.size() / 2];
}

}  // namespace clusterkit::record
