// How the assignment of a hosted replica, and its report, follow from the cluster metadata.

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "engine/health/exclusions.h"
#include "service/hosted/hosted_shard.h"
#include "service/hosted/zone_rules.h"

namespace clusterkit {

bool HostedShard::MissesData() const {
  if (!leads()) return false;
  const bool admitted = status_.copy != 0 && row().in_sync.Admits({id_, status_.copy});
  return successors_.has_value() || (!sets_.elected() && !admitted);
}

void HostedShard::Decide(Instant now) {
  FollowRow();
  UpdateAssignment();
  const std::vector<NodeId> excluded = Exclusions(now);
  const auto leaving = [&](const NodeId& id) { return std::ranges::contains(excluded, id); };
  const CopySet& recorded = row().in_sync;
  sets_.OnCommitted(recorded);
  const bool has_data = leads() && !MissesData();
  const CopySets::Situation situation{status_,  row().term, recorded,        leaving,
                                      has_data, now,        /*hosted=*/true, placement_.min_zones};
  const bool stands = sets_.Advance(*assignment_, situation).stand;
  const bool ready = leads() && sets_.copies()->state == ShardCopies::State::kReady;
  transfer_.Advance({row(), status_, ready, std::ranges::contains(silent_, row().successor), now});
  UpdateAssignment();
  UpdateReport(stands);
}

std::vector<NodeId> HostedShard::Exclusions(Instant now) const {
  const ShardMembers::Replica& self = assignment_->self;
  if (self.role != Role::kPrimary) return {};
  const bool standby = !IsPrimaryZone(self.zone, placement_);
  absl::InlinedVector<health::Follower, 4> followers;
  for (const ShardMembers::Replica& replica : assignment_->replicas) {
    if (replica.id == id_) continue;
    const auto is_from_it = [&](const ConfirmedCopy& told) {
      return told.copy.node == replica.id && told.offset > 0;
    };
    const bool linked =
        replica.health == Health::kOnline && std::ranges::any_of(status_.confirmed, is_from_it);
    health::Evidence evidence = context_.lags().EvidenceOn(replica.process, now);
    evidence.silent = !linked && status_.safe_write_waits;
    // A user who has set Options::copy_timeout wants a write to wait for so long.
    if (options_.copy_timeout) evidence = {.probation = evidence.probation};
    const bool succeeds = replica.id == row().successor;
    followers.push_back(
        {.id = replica.id,
         .condition = health::Judge(evidence),
         .zone = replica.zone,
         .linked = linked,
         .leaving = content().Find(replica.id)->leaving,
         .preferred = succeeds || (standby && IsPrimaryZone(replica.zone, placement_))});
  }
  return health::ChooseExclusions(
      followers, {self.zone, assignment_->MinCopies(options_), placement_.min_zones});
}

bool HostedShard::IsSettled() const {
  if (assignment_->self.role != Role::kPrimary) return true;
  const record::Row& own = row();
  return !transfer_.under_way() && !sets_.proposed() && !progress_.stands_still() &&
         own.exports.empty() && !content().IsSplitting(own);
}

void HostedShard::FollowRow() {
  const record::Row& now = row();
  const bool holds = leads() && hosting().admitted && now.elected_process == hosting().process &&
                     now.elected_copy == status_.copy;
  if (std::exchange(term_, now.term) != now.term) {
    transfer_.OnNewTerm();
    if (holds) {
      const CopySet& set = now.in_sync;
      sets_.OnElected(now.term, {!set.open(), set.tainted || now.unclean});
      leadership_.election = {now.term, set, now.unclean};
      ++leadership_.elections;
    }
  }
  if (!holds && sets_.elected()) sets_.OnNewRole();
  if (std::exchange(primary_, now.primary) == now.primary) return;
  successors_.reset();
  if (leads()) return;
  ++leadership_.followings;
  leadership_.election.reset();
}

void HostedShard::UpdateReport(bool stands) {
  const Progress& progress = status_.progress;
  report_.copy = status_.copy;
  report_.synced = progress.synced;
  report_.unverified = status_.data_unverified;
  report_.differs = replica_.differs();
  // The progress of a replica that receives entries would be news with each of them.
  // A recovery needs that of a primary whose copy is no longer in sync, or is unverified.
  report_.linked =
      (leads() && !MissesData() && !report_.unverified) || status_.linked_to.has_value();
  report_.history = report_.linked ? Epoch() : progress.history;
  report_.offset = report_.linked ? 0 : progress.offset;
  report_.gives_up = MissesData() && status_.copy != 0 ? std::optional(term_) : std::nullopt;
  report_.successors = successors_.value_or(std::vector<NodeId>());
  report_.in_sync = sets_.proposed();
  report_.serves = leads() ? progress_.serves() : Epoch();
  report_.awaits_target = leads() ? progress_.awaits_target() : Epoch();
  // The log claims anew what is left of a claim.
  if (report_.taken != nullptr &&
      (!leads() || !content().IsSplitting(row()) || report_.taken->Intersects(row().slots))) {
    report_.taken = nullptr;
  }
  report_.elect = transfer_.consent();
  // A new term would wipe out a stall, for which the controller is about to elect another.
  const bool resumes = transfer_.failed() && !progress_.stands_still();
  if (MissesData() || !progress.synced || !(stands || resumes)) return;
  report_.elect = {record::ElectRequest::Cause::kOwnPlace, id_, 0, status_.copy, term_};
}

void HostedShard::UpdateAssignment() {
  leadership_.pause = transfer_.pause();
  const bool missing = MissesData();
  const bool changed = std::exchange(view_changed_, false) ||
                       assignment_->data_missing != missing ||
                       assignment_->copies != sets_.copies();
  if (!changed && assignment_->leadership == leadership_) return;
  auto next = std::make_shared<ShardAssignment>(
      ShardAssignment::OfRow(view_, shard_, options_.min_copies, missing));
  next->version = (assignment_ != nullptr ? assignment_->version : 0) + (changed ? 1 : 0);
  next->leadership = leadership_;
  next->copies = sets_.copies();
  assignment_ = std::move(next);
}

}  // namespace clusterkit
