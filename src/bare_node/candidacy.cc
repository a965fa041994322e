#include "bare_node/candidacy.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "bare_node/own_shard.h"
#include "base/successor_rank.h"
#include "membership/effect_runner.h"

namespace clusterkit::metadata {
namespace {

using Cause = ElectRequest::Cause;

ElectionStarted::Cause CauseForHost(Cause cause) {
  if (cause == Cause::kPrimaryFailed) return ElectionStarted::Cause::kPrimaryFailed;
  if (cause == Cause::kPrimaryAsked) return ElectionStarted::Cause::kDataLost;
  return cause == Cause::kOwnPlace ? ElectionStarted::Cause::kOwnPlace
                                   : ElectionStarted::Cause::kCommand;
}

}  // namespace

Candidacy::Candidacy(const BareParts& parts, MetadataStore& metadata)
    : Part(parts),
      process_(parts.process),
      shard_(parts.shard),
      effects_(parts.effects),
      metadata_(metadata) {}

void Candidacy::OnNewRole() {
  takeover_ = false;
  command_.reset();
  asked_until_ = Instant::InfinitePast();
  wanted_since_.reset();
  gave_way_.reset();
  history_after_.reset();
}

std::optional<ElectRequest> Candidacy::Advance(bool own_place) {
  const ShardDescriptor* shard = metadata_.admitted() ? metadata_.own_shard() : nullptr;
  std::optional<ElectRequest> request;
  if (shard != nullptr) request = IsPrimary() ? AsPrimary(*shard, own_place) : AsReplica(*shard);
  if (process_.gone || HostIsStalled()) request.reset();  // This node could not serve after a win.
  Announce(request);
  return request;
}

void Candidacy::Announce(const std::optional<ElectRequest>& request) {
  const bool stands =
      request && request->candidate == table_.self_id() && request->cause != Cause::kNewHistory;
  const int needed = View().Quorum();
  const Epoch next{metadata_.content().epoch.value + 1};
  if (standing_ && (!stands || request->rests_on != *standing_)) {
    const bool same_term = self().term == *standing_;
    Emit(
        ElectionEnded{same_term ? ElectionEnded::How::kPrimaryBack : ElectionEnded::How::kOvertaken,
                      next, 0, needed});
    standing_.reset();
  }
  if (!stands || standing_) return;
  standing_ = request->rests_on;
  Emit(ElectionStarted{next, needed, CauseForHost(request->cause)});
}

ElectRequest Candidacy::Own(Cause cause, Epoch rests_on, bool anyway) const {
  return {cause, table_.self_id(), process_.incarnation, shard_.copy.status().copy, rests_on,
          anyway};
}

// --- At a replica --------------------------------------------------------------------------------

void Candidacy::Failover(FailoverMode mode, const NodeId& primary) {
  shard_.handover.Abandon();
  command_.reset();
  takeover_ = mode == FailoverMode::kTakeover;
  const bool anyway = takeover_ || mode == FailoverMode::kElectAnyway;
  OnHandover(shard_.handover.Begin(primary, mode != FailoverMode::kCatchUp, anyway, now_));
}

void Candidacy::OnHandover(Handover::Next next) {
  effects_.Carry(std::move(next.effects));
  if (next.gave_up) command_.reset();
  if (next.stand) command_ = next.stand;
}

void Candidacy::OnStandRequest(const Header& header) {
  if (shard_.data_guard.HeedsStandRequest(table_, View(), shard_.copy.progress(), header, now_))
    asked_until_ = now_ + options_.ReportValidity();
}

void Candidacy::OnPrimaryHeader(const Header& header) {
  if (!header.data_missing) asked_until_ = Instant::InfinitePast();
  if (header.writes_paused) {
    effects_.Carry(shard_.handover.OnPrimaryPaused(header.sender, header.progress));
  } else if (command_ && command_->agreed && header.role == Role::kPrimary &&
             !header.data_missing) {
    OnHandover(shard_.handover.OnPrimaryRefused(header.sender));
  }
}

std::optional<ElectRequest> Candidacy::AsReplica(const ShardDescriptor& shard) {
  const KnownNode* primary = table_.Find(shard.primary);
  const bool failed = primary != nullptr && primary->health == Health::kFail;
  // A primary that fails during a handover will not give its consent.
  const bool commanded = command_ && now_ < command_->until && !(command_->agreed && failed);
  if (!commanded && !failed && now_ >= asked_until_) {
    wanted_since_.reset();
    told_ineligible_ = Ineligible::kNone;
    told_out_of_sync_.reset();
    return std::nullopt;
  }
  Cause cause = failed ? Cause::kPrimaryFailed : Cause::kPrimaryAsked;
  if (commanded) cause = command_->agreed ? Cause::kHandOver : Cause::kForced;
  const bool anyway = commanded && command_->anyway;
  if (!MayStand(shard, cause, anyway)) return std::nullopt;
  if (commanded) return Own(cause, shard.term, anyway);
  const int rank = Rank(shard);
  const absl::Duration delay = options_.StandApart() * rank;
  if (!wanted_since_) {
    wanted_since_ = now_;
    Emit(ElectionScheduled{delay, rank, shard_.copy.progress()});
  }
  if (now_ < *wanted_since_ + delay && !standing_) return std::nullopt;
  return Own(cause, shard.term, /*anyway=*/false);
}

bool Candidacy::MayStand(const ShardDescriptor& shard, Cause cause, bool anyway) {
  const bool commanded = cause == Cause::kHandOver || cause == Cause::kForced;
  // The in-sync set says which copies have everything, however old they are.
  const bool too_old = shard.in_sync.open() && cause == Cause::kPrimaryFailed &&
                       now_ - shard_.copy.current_at() > options_.ReplicaValidity();
  Ineligible reason = too_old ? Ineligible::kDataTooOld : Ineligible::kNone;
  if (!shard_.copy.progress().synced && !(commanded && takeover_))
    reason = Ineligible::kNeverSynced;
  if (shard.slots.Empty() && shard.term.value == 0 && !commanded)
    reason = Ineligible::kPrimaryHasNoSlots;
  if (options_.no_failover && !commanded) reason = Ineligible::kNoFailover;
  if (std::exchange(told_ineligible_, reason) != reason && reason != Ineligible::kNone) {
    Emit(ElectionNotEligible{reason});
  }
  if (reason != Ineligible::kNone) return false;
  if (anyway || shard.in_sync.Admits({table_.self_id(), shard_.copy.status().copy})) return true;
  if (std::exchange(told_out_of_sync_, shard.term) != shard.term) {
    Emit(ElectionEnded{ElectionEnded::How::kNotInSync, shard.term, 0, View().Quorum(),
                       shard.in_sync});
  }
  return false;
}

// How many siblings go first: by their data, then by the operator's priority, then by their ids.
int Candidacy::Rank(const ShardDescriptor& shard) {
  const auto rank_of = [](const KnownNode& node, const Progress& progress) {
    return SuccessorRank::Of(progress, node.replica_priority, node.id);
  };
  const auto precedes = [&](const NodeView* mate) {
    const KnownNode* node =
        metadata_.content().ShardOf(mate->id) == &shard ? table_.Find(mate->id) : nullptr;
    if (node == nullptr || node == &self() || node->id == shard.primary) return false;
    const Progress& theirs = table_.facts(node->id).progress;
    if (node->health != Health::kOnline || node->no_failover || !theirs.synced) return false;
    if (!shard.in_sync.AdmitsCopyAt(node->id)) return false;
    return rank_of(*node, theirs).Precedes(rank_of(self(), shard_.copy.progress()));
  };
  return static_cast<int>(std::ranges::count_if(View().shard_nodes(), precedes));
}

// --- At a primary --------------------------------------------------------------------------------

void Candidacy::OnSuccessorRequest(const Header& header, const ElectRequest& request) {
  const bool asks = request.cause == Cause::kHandOver && request.candidate == header.sender;
  if (!asks || !IsPrimary() || request.rests_on != self().term) return;
  if (shard_.handover.MayGiveWayTo(header, shard_.copy.status())) gave_way_ = request;
}

void Candidacy::BeginHistory() {
  history_after_ = self().config_epoch;
  shard_.serving.Revoke();
}

std::optional<ElectRequest> Candidacy::AsPrimary(const ShardDescriptor& shard, bool own_place) {
  if (history_after_ && shard.config_epoch > *history_after_) history_after_.reset();
  if (gave_way_ && gave_way_->rests_on != shard.term) gave_way_.reset();
  if (gave_way_ && shard_.handover.Paused(shard_.copy.status())) return gave_way_;
  // The consent may still be on its way, and only another election makes it void.
  if (gave_way_ && shard_.serving.lease()->safe_until() > now_) shard_.serving.Revoke();
  if (history_after_) return Own(Cause::kNewHistory, shard.config_epoch, /*anyway=*/false);
  const bool wanted = own_place && shard_.copy.progress().synced && !shard_.handover.GivesWay();
  const bool anyway = shard_.data_guard.overruled();
  const bool in_sync = shard.in_sync.Admits({table_.self_id(), shard_.copy.status().copy});
  if ((!wanted && !gave_way_) || (!in_sync && !anyway)) return std::nullopt;
  return Own(Cause::kOwnPlace, shard.term, anyway);
}

}  // namespace clusterkit::metadata
