#include "service/shards/hosted_shard.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/strings/str_cat.h"
#include "health/exclusions.h"
#include "health/thresholds.h"
#include "service/shards/zone_rules.h"

namespace clusterkit {
namespace {

// The notices of a replica name its shard.
ServiceOptions OptionsFor(ServiceContext& process, const ShardId& shard) {
  ServiceOptions options = process.options();
  options.on_notice = [&process, name = shard.ToHex().substr(0, 8)](const absl::Status& notice) {
    process.Say(absl::Status(notice.code(), absl::StrCat("shard ", name, ": ", notice.message())));
  };
  return options;
}

}  // namespace

HostedShard::HostedShard(ServiceContext& process, SharedLinks& links, JointBatches& batches,
                         const ShardId& shard, std::shared_ptr<StateMachine> machine,
                         std::shared_ptr<const ClusterView> view, std::function<void()> on_report)
    : node_(process.node()),
      placement_(process.options().placement),
      shard_(shard),
      self_(view->self().id),
      on_report_(std::move(on_report)),
      view_(std::move(view)),
      machine_(std::move(machine)),
      port_(links, shard, [this](LinkId link, uint64_t round) { replica_.OnPong(link, round); }),
      context_(OptionsFor(process, shard), PortsFor(process, batches)),
      replica_(context_, machine_.get(), batches, port_) {
  context_.JoinProcess(process);
  context_.LimitSnapshots(placement_.bytes_per_second / metadata::kMostMoves);
  report_.shard = shard;
  UpdateAssignment();
}

Service::Ports HostedShard::PortsFor(ServiceContext& process, JointBatches& batches) {
  Service::Ports ports = process.ports();
  ports.transport = &port_;
  ports.seed = process.Draw();
  if (!ports.run_aside) return ports;
  ports.run_aside = [this, &batches](auto work, auto then) {
    batches.AwaitDisk({machine_, std::move(work), std::move(then)});
  };
  return ports;
}

absl::Status HostedShard::Start() { return replica_.Start(&node_, this); }

void HostedShard::OnView(std::shared_ptr<const ClusterView> view) {
  view_ = std::move(view);
  view_changed_ = true;
  Advance();
}

void HostedShard::Measure() {
  // The size keeps four significant bits, so that few writes are news for the controller.
  const uint64_t bytes = machine_->Bytes();
  const auto dropped = static_cast<int>(std::bit_width(bytes >> 4));
  report_.bytes = bytes >> dropped << dropped;
  meter_.Measure(replica_.traffic(), assignment()->self.role == Role::kPrimary, context_.Now());
  report_.load = meter_.load();
  PlanSplit();
}

void HostedShard::AddTrafficTo(ServiceReport::Shard& shard) const {
  shard.requests = replica_.traffic().requests;
  shard.waited = absl::Seconds(replica_.traffic().seconds);
  shard.requests_per_second = meter_.per_second();
  shard.mean_latency = meter_.mean_latency();
}

SlotSet HostedShard::AbsentSlots() {
  if (!report_.synced) return {};
  const SlotLedger& ledger = replica_.copy().ledger();
  SlotSet absent = ledger.away();
  if (!shard().parent.IsZero()) {
    absent = SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}});
    absent.Remove(ledger.taken());
  }
  for (const SlotId slot : ledger.handed_off()) absent.Remove(slot);  // Its data is still here.
  return absent;
}

void HostedShard::PlanSplit() {
  const std::shared_ptr<const ShardAssignment> assigned = assignment();  // Keeps the shard alive.
  for (const metadata::Export& entry : shard().exports) {
    // What is refused now is tried again.
    replica_.Move([&](MoveCommands& moves) { return moves.MoveRest(entry.slots, entry.to); })
        .IgnoreError();
  }
  if (!shard().exports.empty()) return;
  // A recovery that gives up the target ends the split in the metadata, but not in the log.
  const auto cancel = [](MoveCommands& moves) {
    return moves.has_plan() ? moves.CancelMove() : absl::CancelledError();
  };
  replica_.Move(cancel).IgnoreError();
}

void HostedShard::FinishImport(const SlotSet& slots) {
  if (report_.taken == nullptr || *report_.taken != slots)
    report_.taken = std::make_shared<const SlotSet>(slots);
  Advance();
}

void HostedShard::Advance() {
  const std::shared_ptr<const ShardAssignment> before = assignment();
  Decide(context_.Now());
  if (assignment() != before) replica_.OnAssignment();
  if (report_ == told_) return;
  told_ = report_;
  on_report_();
}

void HostedShard::ReportReplication(const ReplicationStatus& status) {
  status_ = status;
  Advance();
}

void HostedShard::StepDown(const std::optional<std::vector<NodeId>>& successors) {
  if (!successors || leads()) {
    // A successor may be elected without this replica's knowledge, so its term is over.
    if (successors && !successors_) sets_.OnNewRole();
    successors_ = successors;
  }
  Advance();
}

// The tick's report of replication follows, and carries the result to the controller.
std::optional<health::ProgressWatch::Obstacle> HostedShard::ReportWork(
    const health::ProgressWatch::Work& work) {
  const Instant now = context_.Now();
  const auto lease = hosting().leases.find(shard_);
  const bool began = lease != hosting().leases.end() && lease->second.began;
  // A primary may be waiting for its predecessor's lease to end, unless it reaches no majority.
  const bool due = began || !metadata::LinksToMajority(*view_);
  silent_ = work.silent;
  return progress_.Judge(work,
                         {sets_.elected() ? term_ : Epoch(), now < assignment_->safe_until(), due,
                          sets_.proposed().has_value()},
                         now);
}

std::vector<ShardControl::Contact> HostedShard::AskBus() const {
  std::vector<Contact> contacts;
  for (const NodeStatus& node : node_.Status().nodes)
    contacts.push_back({node.view.id, node.pong_age, node.failure_reports});
  return contacts;
}

bool HostedShard::CannotLead() const {
  if (!leads()) return false;
  const bool admitted = status_.copy != 0 && shard().in_sync.Admits({self_, status_.copy});
  return successors_.has_value() || (!sets_.elected() && !admitted);
}

void HostedShard::Decide(Instant now) {
  FollowShard();
  UpdateAssignment();
  const std::vector<NodeId> excluded = Exclusions(now);
  const auto leaving = [&](const NodeId& id) { return std::ranges::contains(excluded, id); };
  const CopySet& recorded = shard().in_sync;
  sets_.OnCommitted(recorded);
  const bool has_data = leads() && !CannotLead();
  const CopySets::Situation situation{
      status_,  shard().term, recorded,        leaving,
      has_data, now,          /*hosted=*/true, placement_.min_zones};
  const bool stands = sets_.Advance(*assignment_, situation).stand;
  const bool ready = leads() && sets_.copies()->state == ShardCopies::State::kReady;
  transfer_.Advance(
      {shard(), status_, ready, std::ranges::contains(silent_, shard().successor), now});
  UpdateAssignment();
  UpdateReport(stands);
}

std::vector<NodeId> HostedShard::Exclusions(Instant now) const {
  const ShardMembers::Replica& self = assignment_->self;
  if (self.role != Role::kPrimary) return {};
  const bool standby = !IsPrimaryZone(self.zone, placement_);
  absl::InlinedVector<health::Follower, 4> followers;
  for (const ShardMembers::Replica& replica : assignment_->replicas) {
    if (replica.id == self_) continue;
    const auto is_from_it = [&](const ConfirmedCopy& told) {
      return told.copy.node == replica.id && told.offset > 0;
    };
    const bool linked =
        replica.health == Health::kOnline && std::ranges::any_of(status_.confirmed, is_from_it);
    health::Evidence evidence = context_.lags().EvidenceOn(replica.id, now);
    evidence.silent = !linked && status_.safe_write_waits;
    // A user who has set Options::copy_timeout wants a write to wait for so long.
    if (options_.copy_timeout) evidence = {.probation = evidence.probation};
    const bool succeeds = replica.id == shard().successor;
    followers.push_back(
        {.id = replica.id,
         .condition = health::Judge(evidence),
         .zone = replica.zone,
         .linked = linked,
         .leaving = content().hosted.Find(metadata::ReplicaId{replica.id, shard_})->leaving,
         .preferred = succeeds || (standby && IsPrimaryZone(replica.zone, placement_))});
  }
  return health::ChooseExclusions(
      followers, {self.zone, assignment_->MinCopies(options_), placement_.min_zones});
}

bool HostedShard::IsSettled() const {
  if (assignment_->self.role != Role::kPrimary) return true;
  const metadata::ShardDescriptor& own = shard();
  return !transfer_.under_way() && !sets_.proposed() && !progress_.stands_still() &&
         own.exports.empty() && !content().IsSplitting(own);
}

void HostedShard::FollowShard() {
  const metadata::ShardDescriptor& now = shard();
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
  ++leadership_.primary_changes;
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
      (leads() && !CannotLead() && !report_.unverified) || status_.linked_to.has_value();
  report_.history = report_.linked ? Epoch() : progress.history;
  report_.offset = report_.linked ? 0 : progress.offset;
  report_.gives_up = CannotLead() && status_.copy != 0 ? std::optional(term_) : std::nullopt;
  report_.successors = successors_.value_or(std::vector<NodeId>());
  report_.in_sync = sets_.proposed();
  report_.progress_term = leads() ? progress_.serves() : Epoch();
  report_.awaits_target = leads() ? progress_.awaits_target() : Epoch();
  // The report of slots taken from the parent is void once the metadata has granted a part of
  // them. The leader then reports the rest again, from its log.
  if (report_.taken != nullptr &&
      (!leads() || !content().IsSplitting(shard()) || report_.taken->Intersects(shard().slots))) {
    report_.taken = nullptr;
  }
  report_.elect = transfer_.consent();
  // A new term would wipe out a stall, for which the controller is about to elect another.
  const bool resumes = transfer_.failed() && !progress_.stands_still();
  if (CannotLead() || !progress.synced || !(stands || resumes)) return;
  report_.elect = {metadata::ElectRequest::Cause::kOwnPlace, self_, 0, status_.copy, term_};
}

void HostedShard::UpdateAssignment() {
  leadership_.pause = transfer_.pause();
  const bool missing = CannotLead();
  const bool changed = std::exchange(view_changed_, false) ||
                       assignment_->data_missing != missing ||
                       assignment_->copies != sets_.copies();
  if (!changed && assignment_->leadership == leadership_) return;
  auto next = std::make_shared<ShardAssignment>(
      ShardAssignment::FromMetadata(view_, shard_, options_.min_copies, missing));
  next->version = (assignment_ != nullptr ? assignment_->version : 0) + (changed ? 1 : 0);
  next->leadership = leadership_;
  next->copies = sets_.copies();
  assignment_ = std::move(next);
}

// --- LeadershipTransfer --------------------------------------------------------------------------

void LeadershipTransfer::Advance(const Situation& situation) {
  const metadata::ShardDescriptor& shard = situation.shard;
  const ReplicationStatus& status = situation.status;
  if (!attempt_ && (!situation.may_begin || shard.successor.IsZero())) return;
  const Instant deadline = situation.now + 2 * health::HostedCopyTimeout(options_);
  if (!attempt_) attempt_ = {shard.successor, deadline};
  Attempt& attempt = *attempt_;
  if (shard.successor != attempt.to && !attempt.consent) return attempt_.reset();
  const auto follows = [&](const ConfirmedCopy& told) {
    return told.copy.node == attempt.to && told.term == shard.term;
  };
  if (attempt.pause == 0) {
    // A successor that has restarted may never link again, and no write need wait to find that out.
    attempt.failed = situation.now >= attempt.until;
    if (attempt.failed || std::ranges::none_of(status.confirmed, follows)) return;
    attempt.until = deadline;
    attempt.pause = ++pauses_;
    return;
  }
  // The pause begins when the host has released its grants, which has a time limit of its own.
  const bool paused = status.obeys_pause == attempt.pause;
  if (!paused) attempt.until = deadline;
  const bool silent = !options_.copy_timeout && situation.successor_silent;
  if (shard.successor != attempt.to || situation.now >= attempt.until || silent)
    attempt.failed = true;
  if (attempt.failed || !paused || status.safe_write_waits) return;
  for (const ConfirmedCopy& told : status.confirmed) {
    if (follows(told) && told.offset == status.progress.offset)
      attempt.consent = {metadata::ElectRequest::Cause::kHandOver, told.copy.node, 0,
                         told.copy.number, shard.term};
  }
}

}  // namespace clusterkit
