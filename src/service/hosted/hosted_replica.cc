#include "service/hosted/hosted_replica.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "engine/health/exclusions.h"
#include "service/hosted/row_assignment.h"
#include "service/hosted/zone_rules.h"

namespace clusterkit::record {

HostedReplica::HostedReplica(const Options& options, const PlacementOptions& placement,
                             const std::optional<health::LagScores>& lags, const ShardId& shard,
                             std::shared_ptr<const ClusterView> view)
    : options_(options),
      placement_(placement),
      lags_(lags),
      shard_(shard),
      id_(ReplicaAt(view->self().id, shard)),
      view_(std::move(view)) {
  report_.shard = shard;
  UpdateAssignment();
}

void HostedReplica::OnView(std::shared_ptr<const ClusterView> view) {
  view_ = std::move(view);
  view_changed_ = true;
}

void HostedReplica::OnStepDown(std::optional<std::vector<NodeId>> successors) {
  if (successors && !leads()) return;
  // A successor may be elected without this replica's knowledge, so its term is over.
  if (successors && !successors_) sets_.OnNewRole();
  successors_ = std::move(successors);
}

// Four significant bits, so that few writes are news for the controller.
void HostedReplica::OnSize(uint64_t bytes) {
  const auto dropped = static_cast<int>(std::bit_width(bytes >> 4));
  report_.bytes = bytes >> dropped << dropped;
}

health::ProgressWatch::Obstacle HostedReplica::OnWork(const ProgressWatch::Work& work,
                                                      Instant now) {
  const auto lease = hosting().leases.find(shard_);
  const bool began = lease != hosting().leases.end() && lease->second.began;
  // No wait for a predecessor brings a lease to a node that does not reach the voters.
  const bool due = began || !LinksToMajority(*view_);
  silent_ = work.silent;
  return progress_.Judge(work,
                         {sets_.elected() ? term_ : Epoch(), now < assignment_->safe_until(), due,
                          sets_.proposed().has_value()},
                         now);
}

void HostedReplica::OnTaken(const SlotSet& slots) {
  if (report_.taken == nullptr || *report_.taken != slots)
    report_.taken = std::make_shared<const SlotSet>(slots);
}

bool HostedReplica::MissesData() const {
  if (!leads()) return false;
  const bool admitted = status_.copy != 0 && row().in_sync.Admits({id_, status_.copy});
  return successors_.has_value() || (!sets_.elected() && !admitted);
}

void HostedReplica::Advance(Instant now) {
  FollowRow();
  UpdateAssignment();
  const std::vector<NodeId> excluded = Exclusions(now);
  const auto leaving = [&](const NodeId& id) { return std::ranges::count(excluded, id) > 0; };
  const CopySet& recorded = row().in_sync;
  sets_.OnCommitted(recorded);
  const bool has_data = leads() && !MissesData();
  const CopySets::Situation situation{no_voters_, status_,         row().term,
                                      recorded,   leaving,         has_data,
                                      now,        /*hosted=*/true, placement_.min_zones};
  const bool stands = sets_.Advance(*assignment_, situation).stand;
  AdvanceHandOver(now);
  UpdateAssignment();
  UpdateReport(stands);
}

std::vector<NodeId> HostedReplica::Exclusions(Instant now) const {
  const ShardMembers::Replica& self = assignment_->self;
  if (self.role != Role::kPrimary || !lags_) return {};
  const bool standby = !IsPrimaryZone(self.zone, placement_);
  absl::InlinedVector<health::Follower, 4> followers;
  for (const ShardMembers::Replica& replica : assignment_->replicas) {
    if (replica.id == id_) continue;
    const auto is_from_it = [&](const ConfirmedCopy& told) {
      return told.copy.node == replica.id && told.offset > 0;
    };
    const bool linked =
        replica.health == Health::kOnline && std::ranges::any_of(status_.confirmed, is_from_it);
    health::Evidence evidence = lags_->EvidenceOn(replica.process, now);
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

bool HostedReplica::IsSettled() const {
  if (assignment_->self.role != Role::kPrimary) return true;
  const Row& own = row();
  return !hand_over_ && !sets_.proposed() && !progress_.stands_still() && own.exports.empty() &&
         !content().IsSplitting(own);
}

void HostedReplica::FollowRow() {
  const Row& now = row();
  const bool holds = leads() && hosting().admitted && now.elected_process == hosting().process &&
                     now.elected_copy == status_.copy;
  if (std::exchange(term_, now.term) != now.term) {
    EndHandOver();
    if (holds) {
      const CopySet& set = now.in_sync;
      sets_.OnElected(now.term, {!set.open(), set.tainted || now.unclean, set, now.unclean});
      tenure_.election = {now.term, set, now.unclean};
      ++tenure_.elections;
    }
  }
  if (!holds && sets_.elected()) sets_.OnNewRole();
  if (std::exchange(primary_, now.primary) == now.primary) return;
  successors_.reset();
  if (leads()) return;
  ++tenure_.followings;
  tenure_.election.reset();
}

// Writes pause until the successor has all of them, and all are answered. If that takes long, this
// primary is elected to its own place, which makes a consent void and ends the attempt.
void HostedReplica::AdvanceHandOver(Instant now) {
  if (!hand_over_) {
    const bool ready = sets_.copies()->state == ShardCopies::State::kReady;
    if (!leads() || row().successor.IsZero() || !ready) return;
    hand_over_ = {row().successor, now + 2 * health::HostedCopyTimeout(options_)};
  }
  if (row().successor != hand_over_->to && !hand_over_->consent) return EndHandOver();
  if (tenure_.pause == 0) {
    // A successor that has restarted may never link again, and no write need wait to find that out.
    const auto follows = [this](const ConfirmedCopy& told) {
      return told.copy.node == hand_over_->to && told.term == term_;
    };
    hand_over_->failed = now >= hand_over_->until;
    if (hand_over_->failed || std::ranges::none_of(status_.confirmed, follows)) return;
    hand_over_->until = now + 2 * health::HostedCopyTimeout(options_);
    tenure_.pause = ++pauses_;
    return;
  }
  // The pause begins when the host has released its grants, which has a time limit of its own.
  if (status_.obeys_pause != pauses_)
    hand_over_->until = now + 2 * health::HostedCopyTimeout(options_);
  // An idle shard keeps a silent replica in its in-sync set, so placement may choose that replica.
  const bool silent = !options_.copy_timeout && std::ranges::count(silent_, hand_over_->to) > 0;
  if (row().successor != hand_over_->to || now >= hand_over_->until || silent)
    hand_over_->failed = true;
  if (hand_over_->failed || status_.obeys_pause != pauses_ || status_.safe_write_waits) return;
  for (const ConfirmedCopy& told : status_.confirmed) {
    const bool has_all = told.term == term_ && told.offset == status_.progress.offset;
    if (told.copy.node == hand_over_->to && has_all)
      hand_over_->consent = {ElectRequest::Cause::kHandOver, told.copy.node, 0, told.copy.number,
                             term_};
  }
}

void HostedReplica::EndHandOver() {
  hand_over_.reset();
  tenure_.pause = 0;
}

void HostedReplica::UpdateReport(bool stands) {
  const Progress& progress = status_.progress;
  report_.copy = status_.copy;
  report_.synced = progress.synced;
  // The progress of a replica that receives entries would be news with each of them.
  // A recovery needs that of a primary whose copy is no longer in sync.
  report_.linked = (leads() && !MissesData()) || status_.linked_to.has_value();
  report_.history = report_.linked ? Epoch() : progress.history;
  report_.offset = report_.linked ? 0 : progress.offset;
  report_.gives_up = MissesData() && status_.copy != 0 ? std::optional(term_) : std::nullopt;
  report_.successors = successors_.value_or(std::vector<NodeId>());
  report_.in_sync = sets_.proposed();
  report_.serves = leads() ? progress_.serves() : Epoch();
  // The log claims anew what is left of a claim.
  if (report_.taken != nullptr &&
      (!leads() || !content().IsSplitting(row()) || report_.taken->Intersects(row().slots))) {
    report_.taken = nullptr;
  }
  report_.elect = hand_over_ && !hand_over_->failed ? hand_over_->consent : std::nullopt;
  // A new term would wipe out a standstill, for which the controller is about to elect another.
  const bool resumes = hand_over_ && hand_over_->failed && !progress_.stands_still();
  if (MissesData() || !progress.synced || !(stands || resumes)) return;
  report_.elect = {ElectRequest::Cause::kOwnPlace, id_, 0, status_.copy, term_};
}

void HostedReplica::UpdateAssignment() {
  const bool missing = MissesData();
  const bool changed = std::exchange(view_changed_, false) ||
                       assignment_->data_missing != missing ||
                       assignment_->copies != sets_.copies();
  if (!changed && assignment_->tenure == tenure_) return;
  auto next = std::make_shared<RowAssignment>(view_, shard_, options_.min_copies, missing);
  next->version = (assignment_ != nullptr ? assignment_->version : 0) + (changed ? 1 : 0);
  next->tenure = tenure_;
  next->copies = sets_.copies();
  assignment_ = std::move(next);
}

}  // namespace clusterkit::record
