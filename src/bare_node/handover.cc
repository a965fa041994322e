#include "bare_node/handover.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace clusterkit {

// --- The replica -------------------------------------------------------------------------------

Handover::Next Handover::Begin(const NodeId& primary, bool force, bool anyway, Instant now) {
  Next next;
  if (failover_ && failover_->primary == primary) return next;
  const Instant until = now + options_->manual_failover_timeout;
  failover_ = Failover{primary, until, {}, /*standing=*/force};
  next.effects.events.push_back(FailoverProgress{FailoverProgress::Step::kStarted, std::nullopt});
  if (force) {
    next.stand = Candidacy{primary, /*agreed=*/false, anyway, until};
  } else {
    next.effects.messages.emplace_back(primary, PauseRequest{});
  }
  return next;
}

Effects Handover::OnPrimaryPaused(const NodeId& primary, const Progress& progress) {
  Effects effects;
  if (!failover_ || failover_->primary != primary) return effects;
  if (failover_->standing || failover_->target == progress) return effects;
  failover_->target = progress;
  effects.events.push_back(FailoverProgress{FailoverProgress::Step::kPaused, progress});
  return effects;
}

Handover::Next Handover::AdvanceReplica(const Situation& situation) {
  if (!failover_) return {};
  const KnownNode& self = situation.table.self();
  if (self.role == Role::kPrimary) {
    failover_.reset();  // It was elected.
    return {};
  }
  if (self.primary != failover_->primary || situation.now >= failover_->until) return GiveUp();
  if (failover_->standing || !failover_->target) return {};
  const Progress& mine = situation.replication.progress;
  if (!mine.synced || Progress::Compare(mine, *failover_->target) < 0) return {};
  failover_->standing = true;
  Next next;
  next.effects.events.push_back(FailoverProgress{FailoverProgress::Step::kCaughtUp, mine});
  next.stand = Candidacy{failover_->primary, /*agreed=*/true, /*anyway=*/false, failover_->until};
  return next;
}

Handover::Next Handover::OnPrimaryRefused(const NodeId& primary) {
  Next next;
  if (!failover_ || failover_->primary != primary || !failover_->target) return next;
  failover_->target.reset();
  failover_->standing = false;
  next.gave_up = true;
  return next;
}

Handover::Next Handover::GiveUp() {
  Next next;
  if (!failover_) return next;
  next.gave_up = true;
  next.effects.messages.emplace_back(failover_->primary, PauseRequest{.withdrawn = true});
  next.effects.events.push_back(FailoverProgress{FailoverProgress::Step::kTimedOut, std::nullopt});
  failover_.reset();
  return next;
}

// --- The primary -------------------------------------------------------------------------------

Effects Handover::OnPauseRequest(const Header& replica, const PauseRequest& request,
                                 const Situation& situation) {
  Effects effects;
  const bool paused_for_it = pause_ && pause_->successor == replica.sender;
  wanted_.reset();
  if (request.withdrawn) {
    const bool ours = departing_ && departing_->successor == replica.sender;
    if (paused_for_it && !ours) EndPause(effects);
    return effects;
  }
  if (!MayPauseFor(replica.sender, situation)) {
    // Whatever is missing now may be there soon. Replicas ask again, but those of Redis do not.
    if (!options_->PeersTakeRequests()) {
      wanted_ = Wanted{replica.sender, situation.now + options_->manual_failover_timeout};
    }
  } else if (!paused_for_it) {
    BeginPause(replica.sender, LongestPause(), situation.now, effects);
  } else if (Paused(situation.replication)) {
    effects.pings.push_back(replica.sender);
  }
  return effects;
}

bool Handover::MayPauseFor(const NodeId& replica, const Situation& situation) const {
  const NodeTable& table = situation.table;
  const KnownNode* node = table.Find(replica);
  return node != nullptr && node->health == Health::kOnline && node->primary == table.self_id() &&
         table.self().role == Role::kPrimary && table.facts(replica).progress.synced &&
         MayBeElected(situation, replica) && MayElectSuccessor(situation);
}

// The voters elect only the copies of their set. The replica may hold another one by now.
bool Handover::MayBeElected(const Situation& situation, const NodeId& replica) {
  const CopySet& agreed = situation.agreed;
  // As a voter this node may have missed what the others agreed to.
  const bool behind = CopySet::Compare(situation.accepted, agreed) < 0;
  const CopySet& accepted = behind ? agreed : situation.accepted;
  bool told = false;
  for (const ConfirmedCopy& confirmed : situation.replication.confirmed) {
    if (confirmed.copy.node != replica) continue;
    const CopyId& copy = confirmed.copy;
    if (agreed.Admits(copy) && accepted.Admits(copy)) return true;
    told = true;
  }
  return !told && agreed.AdmitsCopyAt(replica) && accepted.AdmitsCopyAt(replica);
}

// A pause that cannot end in an election would be for nothing.
bool Handover::MayElectSuccessor(const Situation& situation) const {
  if (!situation.confirmed) return false;
  const ClusterView& view = situation.view;
  int votes = 1;
  for (const NodeId& voter : view.voters()) {
    if (voter == view.self().id || view.Find(voter)->health != Health::kOnline) continue;
    votes += situation.table.facts(voter).abstaining ? 0 : 1;
  }
  return votes >= view.Quorum();
}

// The replica has manual_failover_timeout from when it asked, and clocks may differ.
absl::Duration Handover::LongestPause() const { return options_->manual_failover_timeout * 2; }

void Handover::BeginPause(const NodeId& successor, absl::Duration at_most, Instant now,
                          Effects& effects) {
  pause_ = Pause{++last_pause_, successor, now + at_most};
  effects.events.push_back(WritePauseChanged{pause_->number, successor, at_most});
}

void Handover::EndPause(Effects& effects) {
  if (!pause_) return;
  pause_.reset();
  effects.events.push_back(WritePauseChanged{});
}

bool Handover::MayGiveWayTo(const Header& candidate, const ReplicationStatus& replication) const {
  return Paused(replication) && pause_->successor == candidate.sender &&
         Progress::Compare(candidate.progress, replication.progress) >= 0;
}

Effects Handover::OnReplicationReported(const ReplicationStatus& replication) const {
  Effects effects;
  if (Paused(replication)) effects.pings.push_back(pause_->successor);
  return effects;
}

Effects Handover::Repeat(const ReplicationStatus& replication) {
  Effects effects;
  if (failover_ && !failover_->standing && !failover_->target) {
    effects.messages.emplace_back(failover_->primary, PauseRequest{});
  }
  if (!pause_) return effects;
  if (departing_ && departing_->successor == pause_->successor) {
    effects.messages.emplace_back(pause_->successor, StandRequest{.catch_up = true});
  }
  if (Paused(replication)) effects.pings.push_back(pause_->successor);
  return effects;
}

Instant Handover::NextDeadline() const {
  Instant next = Instant::InfiniteFuture();
  if (failover_) next = std::min(next, failover_->until);
  if (pause_) next = std::min(next, pause_->until);
  return next;
}

// --- Leaving -----------------------------------------------------------------------------------

absl::Status Handover::CheckMayDepart(Departure kind, const Situation& situation) const {
  const NodeTable& table = situation.table;
  const int slots = table.slots().CountOf(table.self_id());
  if (kind == Departure::kHandOver && slots == 0) {
    return absl::FailedPreconditionError("this node owns no slots");
  }
  if (kind == Departure::kLeave && !options_->PeersTakeRequests()) {
    return absl::FailedPreconditionError(
        "with redis_peers no node can tell the others that it leaves: have it forgotten at each "
        "of them");
  }
  if (kind == Departure::kLeave && slots > 0 && !BestSuccessor(situation)) {
    return absl::FailedPreconditionError(
        absl::StrCat("this node owns ", slots, " slots, and no replica can take them"));
  }
  return absl::OkStatus();
}

Effects Handover::Depart(Departure kind, absl::Duration at_most, Instant now) {
  Effects effects = departure_->Begin(kind, at_most, now);
  if (departing_ && departing_->successor) EndPause(effects);
  departing_ = Departing();
  return effects;
}

// The freshest replica that is complete and answers.
std::optional<NodeId> Handover::BestSuccessor(const Situation& situation) const {
  if (!options_->PeersTakeRequests()) return std::nullopt;
  const NodeTable& table = situation.table;
  std::optional<NodeId> best;
  for (const NodeView* mate : situation.view.shard_nodes()) {
    const NodeId& id = mate->id;
    const KnownNode& node = *table.Find(id);
    const PeerFacts& facts = table.facts(id);
    if (node.primary != table.self_id() || node.health != Health::kOnline) continue;
    if (!node.linked || !facts.heard || !facts.progress.synced || node.no_failover) continue;
    if (departing_ && departing_->tried.contains(id)) continue;
    if (!MayBeElected(situation, id)) continue;
    if (!best || table.IsBetterSuccessor(id, *best)) best = id;
  }
  return best;
}

// A replica that answers, but has not said yet that it has everything.
bool Handover::AnySuccessorLater(const Situation& situation) const {
  if (!options_->PeersTakeRequests()) return false;
  const NodeTable& table = situation.table;
  for (const NodeView* mate : situation.view.shard_nodes()) {
    const NodeId& id = mate->id;
    const KnownNode& node = *table.Find(id);
    if (node.primary != table.self_id() || node.health != Health::kOnline) continue;
    if (!node.linked || node.no_failover || departing_->tried.contains(id)) continue;
    const PeerFacts& facts = table.facts(id);
    if (!facts.heard || facts.progress_unknown || !facts.progress.synced) return true;
    if (!MayBeElected(situation, id)) return true;
  }
  return false;
}

// Until half of the voters are admitted, a former voter may be the only node that can tell the new
// voters the sets of copies.
bool Handover::NewVotersMayAsk(const Situation& situation) const {
  const ClusterView& view = situation.view;
  const bool was_voter = view.self().voter_turn > 1;
  if (!options_->safe_writes || !was_voter) return false;
  const auto is_new = [&](const NodeView* owner) {
    const PeerFacts& said = situation.table.facts(owner->id);
    // A node that only stops can answer when it is back.
    const bool awaited = owner->health == Health::kOnline || (departure_->leaving() && said.heard);
    return awaited && (said.abstaining || !said.claims_slots);
  };
  return std::ranges::count_if(view.slot_owners(), is_new) >= view.Quorum();
}

Handover::End Handover::AdvancePrimary(const Situation& situation, OwnDeparture::Ties ties) {
  const NodeTable& table = situation.table;
  const Instant now = situation.now;
  const bool primary = table.self().role == Role::kPrimary;
  End end;
  if (wanted_ && now >= wanted_->until) wanted_.reset();
  if (wanted_ && !pause_ && MayPauseFor(wanted_->by, situation)) {
    const Wanted wanted = *std::exchange(wanted_, std::nullopt);
    BeginPause(wanted.by, wanted.until + options_->manual_failover_timeout - now, now, end.effects);
  }
  if (pause_ && (!primary || now >= pause_->until)) EndPause(end.effects);
  if (pause_) {
    const bool before =
        std::exchange(pause_->electable, MayBeElected(situation, pause_->successor));
    if (!before && Paused(situation.replication)) end.effects.pings.push_back(pause_->successor);
  }
  if (!departing_) return end;
  const auto finish = [&](absl::Status status) {
    End last = EndDeparture(std::move(status));
    for (Event& event : last.effects.events) end.effects.events.push_back(std::move(event));
    end.gone = last.gone;
  };
  if (table.slots().CountOf(table.self_id()) == 0) {
    const bool may_be_asked = NewVotersMayAsk(situation);
    ties.held = ties.held || may_be_asked;
    if (may_be_asked && departure_->leaving()) {
      ties.obstacle.Update(absl::FailedPreconditionError(
          "the new voters have yet to learn from this node which copies have the safe writes: "
          "leave when they abstain no more"));
    }
    if (auto verdict = departure_->Judge(ties, now)) finish(*std::move(verdict));
    return end;
  }
  if (now >= departure_->deadline()) {
    finish(absl::DeadlineExceededError("no replica took over in time"));
    return end;
  }
  if (departing_->successor) {
    const bool known = table.Find(*departing_->successor) != nullptr;
    if (known && now - departing_->asked < options_->manual_failover_timeout) return end;
    departing_->tried.insert(*departing_->successor);
    EndPause(end.effects);
  }
  departing_->successor.reset();
  const std::optional<NodeId> best = BestSuccessor(situation);
  if (!best && AnySuccessorLater(situation)) return end;
  if (!best) {
    finish(absl::FailedPreconditionError("no replica can take over"));
  } else if (MayElectSuccessor(situation)) {
    departing_->successor = best;
    departing_->asked = now;
    BeginPause(*best, LongestPause(), now, end.effects);
    end.effects.messages.emplace_back(*best, StandRequest{.catch_up = true});
  }
  return end;
}

Handover::End Handover::EndDeparture(absl::Status status) {
  Effects effects;
  EndPause(effects);
  departing_.reset();
  return departure_->Finish(std::move(status), std::move(effects));
}

}  // namespace clusterkit
