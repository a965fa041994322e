#include "core/record/hosted_leases.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "core/outbox.h"
#include "core/own_shard.h"

namespace clusterkit::record {

bool HostedLeases::OnApplied() {
  const Content& content = metadata_.content();
  absl::btree_map<ShardId, Term> before = std::exchange(terms_, {});
  absl::btree_map<ShardId, Epoch> followed;
  bool changed = false;
  leads_.clear();
  for (const ShardId& shard : metadata_.index().HostedBy(table_.self_id())) {
    const NodeId id = ReplicaAt(table_.self_id(), shard);
    const Row& row = *content.RowOf(id);
    followed[row.shard] = row.term;
    if (row.primary != id || !metadata_.admitted()) continue;
    const Office office{content.Find(id)->seat, row.shard, row.fenced_at, row.seized_at};
    const auto former = before.find(row.shard);
    if (former != before.end() && former->second.office == office) {
      terms_.insert(before.extract(former));
    } else {
      terms_.emplace(row.shard, Term{office})
          .first->second.backing.RaiseFloor(metadata_.applied().stamp);
      changed = true;
    }
  }
  for (auto& [shard, term] : before) term.lease->Revoke();
  for (const auto& [shard, term] : terms_) leads_.push_back({shard, term.backing.floor()});
  // A replica that has confirmed entries in one term must not go back to an earlier one.
  if (std::exchange(followed_, followed) != followed) outbox_.SaveFirst();
  answered_ = true;  // The list of voters may be another.
  Publish();
  return changed || !before.empty();
}

void HostedLeases::OnAnswer(const Seat& voter, Stamp stamp, const std::vector<ShardId>& shards,
                            Instant until, Grade grade) {
  for (const ShardId& shard : shards) {
    const auto term = terms_.find(shard);
    if (term != terms_.end()) term->second.backing.OnAnswer(voter, stamp, until, grade);
    answered_ = true;
  }
}

void HostedLeases::EndReads() {
  for (auto& [shard, term] : terms_) {
    term.backing.EndReads();
    term.lease->EndReads();
  }
  answered_ = true;
}

void HostedLeases::EndExclusion() {
  for (auto& [shard, term] : terms_) {
    term.backing.EndExclusion();
    term.lease->EndExclusion();
  }
  answered_ = true;
}

void HostedLeases::Untrack(const NodeId& voter) {
  for (auto& [shard, term] : terms_) term.backing.Untrack(voter);
}

void HostedLeases::Advance() {
  if (hosting_ != nullptr && hosting_->departure != OwnDeparture()) Publish();
  if (!std::exchange(answered_, false)) return;
  const bool may_serve = metadata_.MayUseLeases() && !HostIsStalled() && !process_.gone;
  bool news = false;
  for (auto& [shard, term] : terms_) {
    term.ends = term.backing.Ends(metadata_.applied().voters);
    if (!may_serve || term.ends.safe <= now_) continue;
    term.lease->ExtendEach(term.ends);
    news = !std::exchange(term.began, true) || news;
  }
  if (news) Publish();
}

void HostedLeases::RevokeAll() {
  for (auto& [shard, term] : terms_) term.lease->Revoke();
}

bool HostedLeases::RestOnPresentVoters() const {
  return std::ranges::all_of(terms_, [this](const auto& entry) {
    return IsWithin(*entry.second.lease, entry.second.ends, now_);
  });
}

// Half of a lease bears a network that stands still for a moment.
bool HostedLeases::NeedAnswers() const {
  return std::ranges::any_of(terms_, [this](const auto& entry) {
    const ServeLease::Ends& ends = entry.second.ends;
    return (options_.confirms_reads ? ends.serve : ends.reads) <
           now_ + ExclusivePart(options_.ServeLease()) / 2;
  });
}

std::optional<Departure> HostedLeases::OwnDeparture() const {
  if (!shard_.handover.goes()) return std::nullopt;
  return shard_.handover.leaving() ? Departure::kLeave : Departure::kStop;
}

void HostedLeases::Publish() {
  auto next = std::make_shared<Hosting>(
      Hosting{metadata_.shared_applied(), process_.incarnation, metadata_.admitted(), {}, {}});
  next->departure = OwnDeparture();
  for (const auto& [shard, term] : terms_) next->leases[shard] = {term.lease, term.began};
  hosting_ = std::move(next);
}

}  // namespace clusterkit::record
