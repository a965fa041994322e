// Elections carried out: what FailoverCoordinator decides, made durable and sent.

#include <algorithm>
#include <utility>

#include "core/impl.h"

namespace clusterkit {

void NodeCore::Impl::AdvanceElection() {
  if (gone_ || serving_.HostStalled(now_)) return;  // Nobody would serve what we win.
  // View() may change under the steps; the coordinator decides on the one it was given.
  std::shared_ptr<const ClusterView> view = SharedView();
  ShardServed served;  // Matters to a replica that votes for itself.
  if (self().primary && view->IsVoter(table_.self_id())) {
    served = ShardMayBeServedFor(self().shard, *self().primary,
                                 [this] { return table_.Heritage(*self().primary); });
  }
  const std::vector<ElectionStep> steps =
      coordinator_.Advance(*view, epoch_.value(), now_, rng_, served);
  if (tracing_) TraceElection(*view, steps);
  for (const ElectionStep& step : steps) {
    std::visit([this](const auto& decided) { Apply(decided); }, step);
  }
}

// The only voter of a cluster may have elected its successor before it restarted. Nobody else could
// tell it.
void NodeCore::Impl::RecallSuccessor() {
  const ShardId& shard = self().shard;
  const std::optional<NodeId> voted = ledger().VotedFor(shard);
  if (!IsPrimary() || !voted || *voted == table_.self_id() || View().voters().size() > 1) return;
  if (ledger().Undecided(shard) <= self().term || self().term.value == 0) return;
  serving_.OnVotedForSuccessor(*voted, now_ + SurelyOver(kLongestRound));
}

// To go on as what this node is, a primary, with an epoch above all that its voters voted in.
void NodeCore::Impl::StandForOwnPlace() {
  if (gone_ || handover_.GivesWay() || serving_.HostStalled(now_)) return;
  if (replaced_at_ || serving_.MadeAnotherSuccessor(View(), table_.self_id())) return;
  const std::shared_ptr<const ClusterView> view = SharedView();
  const std::vector<ElectionStep> steps = coordinator_.StandForOwnPlace(
      *view, data_guard_.overruled(), epoch_.value(),
      ShardMayBeServedFor(self().shard, table_.self_id(), [this] { return table_.OwnSlots(); }),
      now_);
  for (const ElectionStep& step : steps) {
    std::visit([this](const auto& decided) { Apply(decided); }, step);
  }
}

void NodeCore::Impl::Apply(const ScheduleElection& step) {
  Emit(ElectionScheduled{step.delay, step.rank, copy_.progress()});
}

void NodeCore::Impl::Apply(const ReportIneligible& step) { Emit(ElectionNotEligible{step.reason}); }

void NodeCore::Impl::Apply(const StartElection& step) {
  epoch_.Adopt(step.request.epoch);
  saves_.Want(/*sync=*/true);
  RefreshFacts();
  Emit(ElectionStarted{step.request.epoch, step.needed, step.cause});
  if (step.own_vote) {
    // The ledger is saved with the epoch, before the request leaves.
    Emit(VoteCast{table_.self_id(), self().shard, step.request.epoch, *step.own_vote});
  }
  // What the primary has given away others may own, under epochs below its own.
  FailoverAuthRequest request = step.request;
  request.slots = table_.Heritage(request.primary);
  unasked_ = {request, coordinator_.RoundStartedAt(), {}};
  for (const NodeId& voter : View().voters()) {
    if (!SendTo(voter, request, Path::kDurable)) unasked_.voters.insert(voter);
  }
}

// To the voter that is a request that was slow on its way. Without it a candidate that has just
// restarted would lose a round.
void NodeCore::Impl::AskLateVoter(const NodeId& voter) {
  if (unasked_.voters.erase(voter) == 0) return;
  if (!unasked_.round || unasked_.round != coordinator_.RoundStartedAt()) return;
  SendTo(voter, unasked_.request, Path::kDurable);
}

void NodeCore::Impl::Apply(const WithdrawElection& step) {
  coordinator_.OnWithdraw(table_.self_id(), {self().shard, step.epoch});
  for (const NodeId& voter : View().voters()) {
    SendTo(voter, FailoverAuthWithdraw{self().shard, step.epoch}, Path::kDurable);
  }
  Emit(ElectionEnded{step.how, step.epoch, step.votes, step.needed});
  // Another copy has the safe writes, so what this primary won before is worth nothing any more.
  const CopyId own{table_.self_id(), copy_.status().copy};
  if (IsPrimary() && !ledger().CopiesOf(self().shard).Admits(own)) copy_sets_.OnNewRole();
}

void NodeCore::Impl::OnAdmitted() {
  epoch_.Adopt(ledger().floor());
  detector_.OnVoteTakenOver(now_);
  for (const NodeId& peer : table_.Peers()) table_.facts(peer).supported = now_;
  // After a restart as a new voter it may wait for voters that are gone by then.
  saves_.Want(/*sync=*/true);
}

// For how long others may serve these slots. The leases of all primaries of the shard count: one of
// them may have won without the knowledge of the candidate, or of the primary before it.
ShardServed NodeCore::Impl::ShardMayBeServedFor(const ShardId& shard, const NodeId& primary,
                                                absl::FunctionRef<SlotSet()> slots) {
  ShardServed served;
  if (primary != table_.self_id()) served.by_primary = detector_.MayServeFor(primary, now_);
  const ClusterView& view = View();
  for (const auto* primaries : {&view.slot_owners(), &view.primaries_without_slots()}) {
    for (const NodeView* other : *primaries) {
      if (other->shard != shard || other->id == primary || other->id == table_.self_id()) continue;
      // An operator can leave a shard with two primaries, each with slots of its own.
      const PeerFacts& said = table_.facts(other->id);
      const bool claims_others = said.claims_slots && said.claim &&
                                 said.settled_epoch == other->config_epoch &&
                                 !said.claim->Intersects(slots());
      if (!claims_others) served.by_others = std::max(served.by_others, SupportLastsFor(other->id));
    }
  }
  return served;
}

void NodeCore::Impl::OnAuthRequest(Link& link, const Header& header,
                                   const FailoverAuthRequest& request) {
  const Epoch last_voted = ledger().LastEpoch(header.shard);
  VoteDecision decision{VoteRefusal::kPrimaryNotFailed, {}, {}};
  if (serving_.MadeAnotherSuccessor(View(), header.sender)) {
    decision = {VoteRefusal::kRoundOpen, options_.RankUnit(), {}};
  } else if (request.primary != table_.self_id() || !request.agreed ||
             handover_.MayGiveWayTo(header, copy_.status())) {
    decision = coordinator_.ConsiderVote(
        View(), header, request,
        ShardMayBeServedFor(header.shard, request.primary, [&request] { return request.slots; }),
        now_);
  }
  if (tracing_) {
    TraceVote(header.sender, header.shard, header.progress, request, last_voted, decision);
  }
  Emit(VoteCast{header.sender, header.shard, request.epoch, decision.refusal});
  if (decision.refusal == VoteRefusal::kNone) {
    if (IsPrimary() && header.shard == self().shard) {
      // Our own successor, which may serve as soon as it has this vote.
      const auto open = ledger().BlockedFor(self().shard, table_.self_id(), now_);
      serving_.OnVotedForSuccessor(header.sender, now_ + open.value_or(absl::ZeroDuration()));
      extras_changed_ = true;
    }
    table_.facts(header.sender).supported = now_;
    epoch_.Adopt(request.epoch);
    saves_.Want(/*sync=*/true);
    RefreshFacts();
    // Below the save in Ready: the vote leaves only when the ledger on disk knows of it.
    FailoverAuthAck ack{header.shard, request.epoch};
    ack.copies = coordinator_.CopiesToTell(header.shard);
    // The first release does not compare sets of voters, but their number.
    if (header.voters_digest == 0) ack.voters = static_cast<uint32_t>(View().voters().size());
    SendBody(link, std::move(ack), Path::kDurable);
    return;
  }
  if (decision.newer_owner) SendUpdate(header.sender, *decision.newer_owner);
  SendBody(link,
           FailoverAuthRefusal{header.shard, request.epoch, decision.refusal,
                               absl::Ceil(decision.retry_after, absl::Milliseconds(1))},
           Path::kPrompt);
}

void NodeCore::Impl::OnWithdraw(const Header& header, const FailoverAuthWithdraw& withdraw) {
  coordinator_.OnWithdraw(header.sender, withdraw);
  const bool last =
      withdraw.shard == self().shard && withdraw.epoch >= ledger().LastEpoch(self().shard);
  if (last) serving_.OnSuccessorSpoke(header, Instant::InfiniteFuture());
}

void NodeCore::Impl::OnAuthAck(const Header& header, const FailoverAuthAck& ack) {
  if (ack.shard != self().shard) return;
  if (!coordinator_.OnAck(header.sender, header.voters_digest, ack, now_)) return;
  if (!voter_sets_.Knows(header.voters_digest)) Ping(header.sender);  // The answer names them.
}

void NodeCore::Impl::OnAuthRefusal(const Header& header, const FailoverAuthRefusal& refusal) {
  if (refusal.shard != self().shard) return;
  if (!coordinator_.OnRefusal(header.sender, refusal, now_)) return;
  Emit(VoteDenied{header.sender, refusal.epoch, refusal.reason});
  if (refusal.reason == VoteRefusal::kPrimaryNotFailed) {
    Apply(handover_.OnPrimaryRefused(header.sender));
  }
}

// To siblings and voters: elections compare it.
void NodeCore::Impl::SendProgress(bool final) {
  if (IsPrimary() || !self().primary || !copy_.OnTelling(final)) return;
  const ProgressReport report{*self().primary, final};
  const ClusterView& view = View();
  for (const auto& node : view.nodes()) {
    if (node->id == table_.self_id() || node->id == *self().primary) continue;
    const bool sibling = node->role == Role::kReplica && node->shard == self().shard;
    if (sibling || view.IsVoter(node->id)) SendTo(node->id, report, Path::kPrompt);
  }
}

// What this primary takes from now on continues an old copy, or none. Other copies may have come
// further than that one, and must not look fresher than what is to come.
void NodeCore::Impl::BeginHistory() {
  // Others may do the same at the same moment, each with an epoch of its own.
  const uint64_t spread = rng_.Below(View().slot_owners().size());
  SetOwnEpoch({GreatestEpoch().value + 1 + spread}, ConfigEpochChanged::Cause::kDataLost,
              std::nullopt);
  serving_.BeginAnew(now_);
}

void NodeCore::Impl::AdvanceDataGuard() {
  const DataGuard::Authority authority{serving_.Confirmed(View(), now_),
                                       serving_.lease()->until() > now_, SafeWritesHere()};
  const DataGuard::Decision decision =
      data_guard_.Advance(table_, View(), copy_.progress(), authority, now_);
  if (decision.begins_history) BeginHistory();
  serving_.FallSilent(decision.silent);
  if (decision.changed) {
    serving_.Revoke();
    extras_changed_ = true;
    announce_ = true;
    Emit(DataGuardChanged{data_guard_.active(), data_guard_.successor(), data_guard_.steps_down()});
  }
  if (decision.ask.empty()) return;
  RefreshFacts();
  // A node may step down because its disk hangs.
  const Path path = data_guard_.steps_down() ? Path::kPrompt : Path::kDurable;
  for (const NodeId& replica : decision.ask) SendTo(replica, StandRequest{}, path);
}

}  // namespace clusterkit
