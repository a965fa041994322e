#include "service/hosted/hosted_replica.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace clusterkit::record {

HostedReplica::HostedReplica(const Options& options, const ShardId& shard,
                             std::shared_ptr<const ClusterView> host)
    : options_(options),
      shard_(shard),
      id_(ReplicaAt(host->self().id, shard)),
      host_(std::move(host)) {
  report_.shard = shard;
  UpdateView();
}

void HostedReplica::OnView(std::shared_ptr<const ClusterView> host) {
  host_ = std::move(host);
  host_changed_ = true;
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

ProgressWatch::Obstacle HostedReplica::OnWork(const ProgressWatch::Work& work, Instant now) {
  const auto lease = hosting().leases.find(shard_);
  const bool began = lease != hosting().leases.end() && lease->second.began;
  // No wait for a predecessor brings a lease to a host that does not reach the voters.
  const auto is_linked = [this](const NodeId& voter) {
    const NodeView* node = host_->Find(voter);
    return node != nullptr && node->linked;
  };
  const bool due = began || std::ranges::count_if(host_->voters(), is_linked) < host_->Quorum();
  return progress_.Judge(work,
                         {sets_.elected() ? term_ : Epoch(), now < view_->safe_until(), due,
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

std::vector<Event> HostedReplica::Advance(Instant now) {
  std::vector<Event> events;
  FollowRow(events);
  UpdateView();
  const auto leaving = [this](const NodeId& id) {
    const Member* member = content().Find(id);
    return member != nullptr && member->leaving;
  };
  const CopySet& recorded = row().in_sync;
  sets_.OnCommitted(recorded);
  const bool has_data = leads() && !MissesData();
  const bool stands = sets_
                          .Advance({*view_, no_voters_, status_, row().term, recorded, leaving,
                                    has_data, now, /*drops_early=*/true})
                          .stand;
  AdvanceHandOver(now, events);
  UpdateView();
  UpdateReport(stands);
  return events;
}

void HostedReplica::FollowRow(std::vector<Event>& events) {
  const Row& now = row();
  const bool holds = leads() && hosting().admitted && now.elected_process == hosting().process &&
                     now.elected_copy == status_.copy;
  if (std::exchange(term_, now.term) != now.term) {
    EndHandOver(events);
    if (holds) {
      const CopySet& set = now.in_sync;
      sets_.OnElected(now.term, {!set.open(), set.tainted || now.unclean, set, now.unclean});
      events.emplace_back(
          ElectionEnded{ElectionEnded::How::kWon, now.term, 1, 1, set, now.unclean});
    }
  }
  if (!holds && sets_.elected()) sets_.OnNewRole();
  if (std::exchange(primary_, now.primary) == now.primary) return;
  successors_.reset();
  using Cause = RoleChanged::Cause;
  events.emplace_back(RoleChanged{leads() ? Cause::kElected : Cause::kPrimaryReplaced, id_,
                                  leads() ? Role::kPrimary : Role::kReplica,
                                  leads() ? std::nullopt : std::optional(now.primary), false,
                                  now.config_epoch});
}

// Writes pause until the successor has all of them, and all are answered. If that takes long, this
// primary is elected to its own place, which makes a consent void and ends the attempt.
void HostedReplica::AdvanceHandOver(Instant now, std::vector<Event>& events) {
  if (!hand_over_) {
    const bool ready = sets_.copies()->state == ShardCopies::State::kReady;
    if (!leads() || row().successor.IsZero() || !ready) return;
    hand_over_ = {row().successor, now + 2 * options_.CopyTimeout()};
    events.emplace_back(WritePauseChanged{++pauses_, row().successor, hand_over_->until - now});
    return;
  }
  if (row().successor != hand_over_->to && !hand_over_->consent) return EndHandOver(events);
  if (row().successor != hand_over_->to || now >= hand_over_->until) hand_over_->failed = true;
  if (hand_over_->failed || status_.obeys_pause != pauses_ || status_.safe_write_waits) return;
  for (const ConfirmedCopy& told : status_.confirmed) {
    const bool has_all = told.term == term_ && told.offset == status_.progress.offset;
    if (told.copy.node == hand_over_->to && has_all)
      hand_over_->consent = {ElectWish::Cause::kHandOver, told.copy.node, 0, told.copy.number,
                             term_};
  }
}

void HostedReplica::EndHandOver(std::vector<Event>& events) {
  if (std::exchange(hand_over_, std::nullopt)) events.emplace_back(WritePauseChanged{});
}

void HostedReplica::UpdateReport(bool stands) {
  const Progress& progress = status_.progress;
  report_.copy = status_.copy;
  report_.synced = progress.synced;
  // The progress of a replica that receives records would be news with each of them.
  report_.linked = leads() || status_.linked_to.has_value();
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
  report_.elect = {ElectWish::Cause::kOwnPlace, id_, 0, status_.copy, term_};
}

ClusterView::Nodes HostedReplica::Nodes(const std::vector<const Row*>& rows) const {
  ClusterView::Nodes nodes;
  for (const Member& member : content().hosted) {
    const auto found = std::ranges::find(rows, member.shard, &Row::shard);
    if (found == rows.end()) continue;
    const Row& of = **found;
    const NodeView* host = host_->Find(HostOf(member));
    auto node = std::make_shared<NodeView>(host != nullptr ? *host : NodeView());
    if (host == nullptr) node->health = Health::kFail;
    const bool primary = member.seat.node == of.primary;
    node->id = member.seat.node;
    node->shard = of.shard;
    node->role = primary ? Role::kPrimary : Role::kReplica;
    node->primary = primary ? std::nullopt : std::optional(of.primary);
    node->term = of.term;
    node->config_epoch = primary ? of.config_epoch : Epoch();
    node->slot_count = primary ? of.slots.Count() : 0;
    node->safe_writes = true;
    nodes.push_back(std::move(node));
  }
  return nodes;
}

// A split marks thousands of slots, so views share their marks for as long as they can.
std::shared_ptr<const OpenSlots> HostedReplica::Marks() {
  std::vector<std::pair<NodeId, SlotSet>> marked;
  for (const Export& entry : row().exports) {
    const Row* target = content().Find(entry.to);
    if (target != nullptr && leads()) marked.emplace_back(target->primary, entry.slots);
  }
  if (marks_ != nullptr && marked == marked_) return marks_;
  auto marks = std::make_shared<OpenSlots>();
  for (const auto& [to, slots] : marked) marks->Open(slots, {SlotMigration::kExporting, to});
  marked_ = std::move(marked);
  return marks_ = std::move(marks);
}

void HostedReplica::UpdateView() {
  const bool missing = MissesData();
  if (!std::exchange(host_changed_, false) && view_->data_missing() == missing &&
      &view_->copies() == sets_.copies().get()) {
    return;
  }
  const Row& own = row();
  std::vector<const Row*> rows;
  int owned = 0;
  for (const Row& other : content().rows) {
    const bool kin = &other == &own || other.parent == shard_ || other.shard == own.parent;
    if (!kin || !content().IsHosted(other.primary)) continue;
    rows.push_back(&other);
    owned += other.slots.Count();
  }
  const auto is_shown = [this](const Row* of) {
    return slots_->HoldsExactly(of->primary, of->slots);
  };
  if (slots_ == nullptr || slots_->AssignedCount() != owned ||
      !std::ranges::all_of(rows, is_shown)) {
    auto slots = std::make_shared<SlotMap>();
    for (const Row* of : rows) slots->Bind(of->slots, of->primary);
    slots_ = std::move(slots);
  }
  auto record = std::make_shared<RecordStatus>();
  const auto most = std::max<uint64_t>(own.most_copies, 1);
  record->min_copies = static_cast<int>(std::min<uint64_t>(options_.min_copies, most));
  record->hosting = host_->record()->hosting;
  for (const Export& entry : own.exports) record->exporting.Add(entry.slots);
  const auto lease = hosting().leases.find(shard_);
  const bool leased = lease != hosting().leases.end() && !missing;
  // Requests wait for a successor, instead of being sent to a primary that has failed.
  const NodeView* primary = host_->Find(ReplicaAt(own.primary, shard_));
  const bool served = primary != nullptr && primary->health != Health::kFail;
  OwnSituation situation{served ? ClusterState::kOk : ClusterState::kFail,
                         served ? DownReason::kNone : DownReason::kSlotUncovered,
                         missing,
                         false,
                         leased ? lease->second.lease : std::make_shared<ServeLease>(),
                         Marks(),
                         sets_.copies(),
                         std::move(record)};
  view_ = std::make_shared<ClusterView>(view_ == nullptr ? 1 : view_->version() + 1, id_,
                                        Nodes(rows), slots_, std::move(situation));
}

}  // namespace clusterkit::record
