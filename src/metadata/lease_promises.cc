#include "metadata/lease_promises.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "base/visits.h"

namespace clusterkit::metadata {
namespace {

// The shard that the member, or its replica of `hosted`, leads in that version. Null: none.
const ShardDescriptor* ShardLedBy(const MemberId& id, const ShardId& hosted,
                                  const Version& version) {
  const Member* member = version.content->Find(id.node);
  if (member == nullptr || member->id != id) return nullptr;
  const ShardDescriptor* shard = version.content->Find(hosted.IsZero() ? member->shard : hosted);
  const bool leads = shard != nullptr && shard->primary == id.node;
  return leads && shard->hosted != hosted.IsZero() ? shard : nullptr;
}

// The node may take itself for the owner of slots that the version gives to another.
bool IsStale(const Promise& promise, const Version& version) {
  const ShardDescriptor* shard =
      ShardLedBy(promise.to, promise.hosted ? promise.shard : ShardId(), version);
  return shard == nullptr || shard->id != promise.shard || shard->fenced_at > promise.told;
}

}  // namespace

Promises::Promises(const Raft::State& state, const std::vector<Promise>& saved, Instant until,
                   Instant short_until) {
  for (const Promise& promise : saved) held_.emplace(HolderOf(promise), Held{promise, until});
  const Content& content = *state.accepted->content;
  for (const ShardDescriptor& shard : content.shards) {
    const MemberId& id = content.Find(shard.primary)->id;
    const Promise assumed{id, shard.id, state.committed->stamp.number, state.accepted->stamp,
                          shard.hosted};
    Held held{assumed, until};
    if (content.short_promises && shard.hosted) {
      held.long_until = Instant::InfinitePast();
      held.short_until = short_until;
    }
    // A stale promise to a primary that still leads may have been renewed since.
    held_.try_emplace(HolderOf(assumed), held).first->second.promise.stamp = assumed.stamp;
  }
  for (const auto& [id, held] : held_) {
    by_shard_.emplace(held.promise.shard, id);
    by_told_.emplace(held.promise.told, id);
  }
}

void Promises::Hold(const Held& held) {
  const Holder id = HolderOf(held.promise);
  const auto [at, added] = held_.try_emplace(id, held);
  const Held before = std::exchange(at->second, held);
  at->second.until = std::max(held.until, before.until);
  at->second.long_until = std::max(held.long_until, before.long_until);
  at->second.short_until = std::max(held.short_until, before.short_until);
  if (!added && before.promise.shard == held.promise.shard &&
      before.promise.told == held.promise.told)
    return;
  by_shard_.erase({before.promise.shard, id});
  by_told_.erase({before.promise.told, id});
  by_shard_.emplace(held.promise.shard, id);
  by_told_.emplace(held.promise.told, id);
}

Grade Promises::Allows(const Report& primary, const ShardId& hosted, const Version& version,
                       Instant now) {
  const Content& content = *version.content;
  const ShardDescriptor* shard = ShardLedBy(primary.id, hosted, version);
  if (shard == nullptr || content.phase != Content::Phase::kInForce) return Grade::kNone;
  if (primary.told < std::max({shard->fenced_at, shard->seized_at, content.voters_at}))
    return Grade::kNone;
  Grade grade = primary.confirms_reads() ? Grade::kServe : Grade::kReads;
  absl::InlinedVector<Holder, 4> rivals;
  // The shard of a member is never another's, and a fence keeps the slots of its former storage id
  // away.
  auto of_shard = content.group ? by_shard_.end() : by_shard_.lower_bound({shard->id, {}});
  for (; of_shard != by_shard_.end() && of_shard->first == shard->id; ++of_shard)
    rivals.push_back(of_shard->second);
  for (auto old = by_told_.begin(); old != by_told_.end() && old->first < shard->seized_at; ++old)
    rivals.push_back(old->second);
  CountVisits(rivals.size());
  for (const Holder& id : rivals) {
    const Held& held = held_.at(id);
    const Promise& other = held.promise;
    if (id == Holder(primary.id, hosted) || now >= held.until || !IsStale(other, version)) continue;
    awaited_[id].insert(primary.id.node);
    const bool blocked_by_in_sync_set =
        shard->elected_process != 0 && other.told >= shard->unvouched_at;
    if (blocked_by_in_sync_set && now >= std::max(held.long_until, held.short_until)) continue;
    if (!blocked_by_in_sync_set || !held.confirms_reads) return Grade::kNone;
    grade = Grade::kSafe;
  }
  return grade;
}

Grade Promises::Back(const Report& primary, const Version& durable, const Version& accepted,
                     Instant until, Instant now, Instant short_until, const ShardId& hosted) {
  Grade grade = Allows(primary, hosted, durable, now);
  if (accepted.stamp != durable.stamp)
    grade = std::min(grade, Allows(primary, hosted, accepted, now));
  if (grade == Grade::kNone) return grade;
  Held held{{primary.id, ShardLedBy(primary.id, hosted, accepted)->id, primary.told, durable.stamp,
             !hosted.IsZero()},
            until,
            primary.confirms_reads()};
  if (held.promise.hosted) {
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
  absl::btree_set<Holder> ended;
  const auto look = [&](const Held& held) {
    if (now >= held.until || void_now(held.promise)) ended.insert(HolderOf(held.promise));
  };
  if (now >= next_look_at_all_) {
    next_look_at_all_ = now + pause(held_.size(), absl::Milliseconds(1));
    held_sweep_.Step(held_, [&](const Holder&, const Held& held) { look(held); });
  }
  if (now >= next_look_) {
    awaited_sweep_.Step(awaited_, [&](const Holder& id, const Waiters&) { look(held_.at(id)); });
    // The promises to one host end together, and no timer would bring the next look.
    if (std::ranges::any_of(ended, [this](const Holder& id) { return awaited_.contains(id); })) {
      CountVisits(awaited_.size());
      for (const auto& [id, waiters] : awaited_) look(held_.at(id));
    }
    next_look_ = now + pause(awaited_.size(), absl::Microseconds(100));
  }
  bool stale = false;
  for (const Holder& id : ended) {
    const Promise promise = held_.extract(id).mapped().promise;
    stale = stale || IsStale(promise, accepted);
    by_shard_.erase({promise.shard, id});
    by_told_.erase({promise.told, id});
    if (auto waiters = awaited_.extract(id)) released_.merge(waiters.mapped());
  }
  return stale;
}

bool Promises::Upholds(const Fence& fence, Instant now,
                       absl::FunctionRef<bool(const Promise&)> void_now) const {
  auto at = held_.lower_bound({{fence.from, 0}, {}});
  for (; at != held_.end() && at->second.promise.to.node == fence.from; ++at) {
    const Held& held = at->second;
    if (held.promise.told < fence.at && now < held.until && !void_now(held.promise)) return true;
  }
  return false;
}

std::vector<Promise> Promises::ToSave(const Version& accepted, Instant now) const {
  const Content& content = *accepted.content;
  std::vector<Promise> promises;
  for (const auto& [id, held] : held_) {
    const bool longer = content.short_promises && now < held.long_until && held.promise.hosted &&
                        content.Has({held.promise.to.node, held.promise.shard});
    if (longer || IsStale(held.promise, accepted)) promises.push_back(held.promise);
  }
  return promises;
}

void Backing::OnAnswer(const MemberId& voter, Stamp stamp, Instant until, Grade grade) {
  if (stamp < floor_) return;
  auto& [storage_id, ends] = until_[voter.node];
  if (std::exchange(storage_id, voter.storage_id) != voter.storage_id) ends = {};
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
    const auto end_of = [&](const MemberId& voter) {
      const auto found = until_.find(voter.node);
      const bool answered = found != until_.end() && found->second.first == voter.storage_id;
      return answered ? found->second.second.*part : Instant::InfinitePast();
    };
    absl::InlinedVector<Instant, 5> votes;
    for (const MemberId& voter : voters) {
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

}  // namespace clusterkit::metadata
