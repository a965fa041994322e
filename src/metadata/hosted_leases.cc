#include "metadata/hosted_leases.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "membership/outbox.h"
#include "membership/own_departure.h"

namespace clusterkit::metadata {

bool HostedLeases::OnApplied() {
  const Content& content = metadata_.content();
  absl::btree_map<ShardId, ShardLease> before = std::exchange(leases_, {});
  absl::btree_map<ShardId, Epoch> followed;
  bool changed = false;
  leads_.clear();
  for (const ShardId& shard : metadata_.index().HostedBy(table_.self_id())) {
    const ShardDescriptor& descriptor = *content.Find(shard);
    followed[descriptor.id] = descriptor.term;
    if (descriptor.primary != table_.self_id() || !metadata_.admitted()) continue;
    const LeaseScope scope{content.Find(descriptor.primary)->id, descriptor.id,
                           descriptor.fenced_at, descriptor.seized_at};
    const auto former = before.find(descriptor.id);
    if (former != before.end() && former->second.scope == scope) {
      leases_.insert(before.extract(former));
    } else {
      leases_.emplace(descriptor.id, ShardLease{scope})
          .first->second.backing.RaiseFloor(metadata_.applied().stamp);
      changed = true;
    }
  }
  for (auto& [shard, held] : before) held.lease->Revoke();
  for (const auto& [shard, held] : leases_) leads_.push_back({shard, held.backing.floor()});
  // A replica that has confirmed entries in one term must not go back to an earlier one.
  if (std::exchange(followed_, followed) != followed) outbox_.SaveFirst();
  answered_ = true;  // The list of voters may be another.
  Publish();
  return changed || !before.empty();
}

void HostedLeases::OnAnswer(const MemberId& voter, Stamp stamp, const std::vector<ShardId>& shards,
                            Instant until, Grade grade) {
  for (const ShardId& shard : shards) {
    const auto held = leases_.find(shard);
    if (held != leases_.end()) held->second.backing.OnAnswer(voter, stamp, until, grade);
    answered_ = true;
  }
}

void HostedLeases::EndReads() {
  for (auto& [shard, held] : leases_) {
    held.backing.EndReads();
    held.lease->EndReads();
  }
  answered_ = true;
}

void HostedLeases::EndExclusion() {
  for (auto& [shard, held] : leases_) {
    held.backing.EndExclusion();
    held.lease->EndExclusion();
  }
  answered_ = true;
}

void HostedLeases::Untrack(const NodeId& voter) {
  for (auto& [shard, held] : leases_) held.backing.Untrack(voter);
}

void HostedLeases::Advance() {
  if (hosting_ != nullptr && hosting_->departure != Departing()) Publish();
  if (!std::exchange(answered_, false)) return;
  const bool may_serve = metadata_.MayUseLeases() && !HostIsStalled() && !process_.gone;
  bool news = false;
  for (auto& [shard, held] : leases_) {
    held.ends = held.backing.Ends(metadata_.applied().voters);
    if (!may_serve || held.ends.safe <= now_) continue;
    held.lease->ExtendEach(held.ends);
    news = !std::exchange(held.began, true) || news;
  }
  if (news) Publish();
}

void HostedLeases::RevokeAll() {
  for (auto& [shard, held] : leases_) held.lease->Revoke();
}

bool HostedLeases::RestOnPresentVoters() const {
  return std::ranges::all_of(leases_, [this](const auto& entry) {
    return IsWithin(*entry.second.lease, entry.second.ends, now_);
  });
}

// A lease is renewed when half of it is left, so that it outlasts a short stall of the network.
bool HostedLeases::NeedAnswers() const {
  return std::ranges::any_of(leases_, [this](const auto& entry) {
    const ServeLease::Ends& ends = entry.second.ends;
    return (options_.confirms_reads ? ends.serve : ends.reads) <
           now_ + ExclusivePart(options_.ServeLease()) / 2;
  });
}

std::optional<Departure> HostedLeases::Departing() const {
  if (!departure_.goes()) return std::nullopt;
  return departure_.leaving() ? Departure::kLeave : Departure::kStop;
}

void HostedLeases::Publish() {
  auto next = std::make_shared<Hosting>(
      Hosting{metadata_.shared_applied(), process_.incarnation, metadata_.admitted(), {}, {}});
  next->departure = Departing();
  for (const auto& [shard, held] : leases_) next->leases[shard] = {held.lease, held.began};
  hosting_ = std::move(next);
}

}  // namespace clusterkit::metadata
