#include "health/owner_watch.h"

#include <utility>

#include "health/thresholds.h"

namespace clusterkit::health {

OwnerWatch::Stall OwnerWatch::Watch(const metadata::ShardDescriptor& shard,
                                    const metadata::OwnerReport* report, Instant now) {
  if (shard.slots.Empty()) {
    Forget(shard.primary);
    return Stall::kNone;
  }
  Owner& owner = owners_[shard.primary];
  const bool holds = report != nullptr && report->Holds(shard.term);
  // While slots keep moving, a member that follows one change behind makes progress too.
  if (holds && (std::exchange(owner.confirmed, report->config_epoch) < report->config_epoch ||
                owner.confirmed == shard.config_epoch))
    owner.behind_since.reset();
  if (!owner.behind_since && (!holds || owner.confirmed != shard.config_epoch))
    owner.behind_since = now;
  if (!shard.revocation || owner.revocation != shard.revocation->at) {
    owner.revocation = shard.revocation ? shard.revocation->at : 0;
    owner.revocation_seen = now;
  }
  if (std::exchange(owner.term, shard.term) != shard.term) {
    const bool was_short = now - owner.term_seen < kTimeoutsOfShortTerm * options_.node_timeout;
    owner.short_terms = was_short ? owner.short_terms + 1 : 0;
    owner.term_seen = now;
  }

  if (report != nullptr &&
      now - owner.revocation_seen > report->release_timeout + options_.node_timeout)
    return Stall::kRevocation;
  if (owner.short_terms > kMostShortTerms) return Stall::kLease;
  if (now - owner.behind_since.value_or(now) >= options_.node_timeout) return Stall::kGrants;
  return Stall::kNone;
}

void OwnerWatch::Tidy(const metadata::Content& content) {
  absl::erase_if(owners_, [&](const auto& entry) { return content.Find(entry.first) == nullptr; });
}

}  // namespace clusterkit::health
