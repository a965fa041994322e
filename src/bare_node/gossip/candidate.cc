#include "bare_node/gossip/candidate.h"

#include <memory>
#include <utility>
#include <variant>

#include "bare_node/gossip/lease_grants.h"
#include "bare_node/own_shard.h"
#include "membership/effect_runner.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"
#include "membership/own_role.h"

namespace clusterkit {
namespace {

struct NameOfStep {
  const char* operator()(const ScheduleElection&) const { return "schedule"; }
  const char* operator()(const StartElection&) const { return "stand"; }
  const char* operator()(const WithdrawElection&) const { return "withdraw"; }
  const char* operator()(const Promote&) const { return "promote"; }
  const char* operator()(const ReportIneligible&) const { return "not eligible"; }
};

}  // namespace

Candidate::Candidate(const BareParts& parts, Voters& voters, LeaseGrants& grants)
    : Part(parts),
      process_(parts.process),
      shard_(parts.shard),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      effects_(parts.effects),
      role_(parts.role),
      voters_(voters),
      grants_(grants) {}

void Candidate::Advance() {
  // Votes that were given in one shard elect nobody in another.
  if (self().shard != round_shard_ && voters_.coordinator().RoundStartedAt()) Resign();
  if (process_.gone || HostIsStalled()) return;  // This node could not serve after a win.
  // The steps may rebuild View(), so this function holds on to the coordinator's view.
  std::shared_ptr<const ClusterView> view = SharedView();
  ShardServed served;  // Only a replica that votes for itself needs this.
  if (self().primary && view->IsVoter(table_.self_id())) {
    served = grants_.ShardMayBeServedFor(self().shard, *self().primary,
                                         [this] { return table_.CarryOver(*self().primary); });
  }
  const std::vector<ElectionStep> steps =
      voters_.coordinator().Advance(*view, epoch_.value(), now_, process_.rng, served);
  if (telemetry_.tracing()) TraceElection(*view, steps);
  Carry(steps);
}

// Sends the vote request to a voter whose link came up late. The voter sees only a slow request,
// and a candidate that has just restarted does not lose a round.
void Candidate::AskLateVoter(const NodeId& voter) {
  if (unasked_.voters.erase(voter) == 0) return;
  if (!unasked_.round || unasked_.round != voters_.coordinator().RoundStartedAt()) return;
  outbox_.SendTo(voter, unasked_.request);
}

void Candidate::OnVote(const Header& header, const FailoverAuthAck& ack) {
  if (ack.shard != self().shard) return;
  if (!voters_.coordinator().OnAck(header.sender, header.voters_digest, ack, now_)) return;
  if (!voters_.sets().Knows(header.voters_digest))
    heartbeats_.Ping(header.sender);  // The pong lists the sender's voters.
}

void Candidate::OnRefusal(const Header& header, const FailoverAuthRefusal& refusal) {
  if (refusal.shard != self().shard) return;
  if (!voters_.coordinator().OnRefusal(header.sender, refusal, now_)) return;
  Emit(VoteDenied{header.sender, refusal.epoch, refusal.reason});
  if (refusal.reason == VoteRefusal::kPrimaryNotFailed) {
    OnHandover(shard_.handover.OnPrimaryRefused(header.sender));
  }
}

absl::Status Candidate::Failover(FailoverMode mode, const NodeId& primary) {
  shard_.handover.Abandon();
  voters_.coordinator().ForgetCommand();
  if (mode == FailoverMode::kTakeover) {
    Apply(Promote{{topology_.GreatestEpoch().value + 1}, primary, 0, 0});
  } else {
    OnHandover(
        shard_.handover.Begin(primary, mode != FailoverMode::kCatchUp, /*anyway=*/false, now_));
  }
  return absl::OkStatus();
}

void Candidate::OnHandover(Handover::Next next) {
  effects_.Carry(std::move(next.effects));
  if (next.gave_up) voters_.coordinator().ForgetCommand();
  if (next.stand) {
    voters_.coordinator().OnCommand(next.stand->primary, next.stand->agreed, next.stand->until);
  }
}

void Candidate::Carry(const std::vector<ElectionStep>& steps) {
  for (const ElectionStep& step : steps) {
    std::visit([this](const auto& decided) { Apply(decided); }, step);
  }
}

void Candidate::Apply(const ScheduleElection& step) {
  Emit(ElectionScheduled{step.delay, step.rank, shard_.copy.progress()});
}

void Candidate::Apply(const ReportIneligible& step) { Emit(ElectionNotEligible{step.reason}); }

void Candidate::Apply(const StartElection& step) {
  epoch_.Adopt(step.request.epoch);
  ++rounds_;
  round_shard_ = self().shard;
  Emit(ElectionStarted{step.request.epoch, step.needed, step.cause});
  if (step.own_vote) {
    // The ledger is saved with the epoch, before the request leaves.
    Emit(VoteCast{table_.self_id(), self().shard, step.request.epoch, *step.own_vote});
  }
  // The request omits slots that the primary gave away: their owners may have lower epochs.
  FailoverAuthRequest request = step.request;
  request.slots = table_.CarryOver(request.primary);
  unasked_ = {request, voters_.coordinator().RoundStartedAt(), {}};
  for (const NodeId& voter : View().voters()) {
    if (!outbox_.SendTo(voter, request)) unasked_.voters.insert(voter);
  }
}

void Candidate::Apply(const WithdrawElection& step) {
  voters_.coordinator().OnWithdraw(table_.self_id(), {round_shard_, step.epoch});
  for (const NodeId& voter : View().voters()) {
    outbox_.SendTo(voter, FailoverAuthWithdraw{round_shard_, step.epoch});
  }
  Emit(ElectionEnded{step.how, step.epoch, step.votes, step.needed});
}

void Candidate::Apply(const Promote& step) {
  Emit(ElectionEnded{ElectionEnded::How::kWon, step.epoch, step.votes, step.needed});
  const Epoch from = self().config_epoch;
  const PeerFacts& said = table_.facts(step.primary);
  const bool was_admitted = said.heard && said.claims_slots && !said.abstaining;
  const SlotSet moved = table_.CarryOver(step.primary);
  table_.EditSlots(moved, table_.self_id()).Bind(moved, table_.self_id());
  // A shard that has had safe writes has a term, and each of its leaders needs a later one.
  const bool has_terms = self().term.value != 0;
  role_.BecomePrimary(step.epoch, has_terms ? step.epoch : Epoch{});
  effects_.Carry(shard_.slot_marks.Adopt(table_.facts(step.primary).open_slots, table_.self_id()));
  if (moved.Empty() && !View().slot_owners().empty()) {
    // The shard has no slots left, which this node may have forgotten in a restart.
    shard_.empty_shard.OnLastSlotTaken(View().slot_owners().front()->id);
  }
  voters_.coordinator().OnPromoted(
      {step.primary, /*elected=*/step.asked.has_value(), was_admitted});
  if (step.asked) shard_.serving.OnElected(*step.asked);
  heartbeats_.AnnounceToVoters();
  Emit(ConfigEpochChanged{ConfigEpochChanged::Cause::kElection, from, step.epoch, std::nullopt});
  SlotsRebound rebound;
  moved.ForEach(
      [&](SlotId slot) { rebound.changes.push_back({slot, step.primary, table_.self_id()}); });
  Emit(RoleChanged{RoleChanged::Cause::kElected, table_.self_id(), Role::kPrimary, std::nullopt,
                   false, step.epoch});
  Emit(std::move(rebound));
}

void Candidate::TraceElection(const ClusterView& view, const std::vector<ElectionStep>& steps) {
  const NodeView* primary = self().primary ? view.Find(*self().primary) : nullptr;
  if (primary == nullptr || (primary->health == Health::kOnline && steps.empty())) return;
  ElectionJudged judged;
  judged.primary = primary->id;
  judged.health = primary->health;
  judged.progress = shard_.copy.progress();
  judged.link_up = shard_.copy.Replicates(self().primary);
  judged.current_epoch = epoch_.value();
  for (const ElectionStep& step : steps) judged.steps.push_back(std::visit(NameOfStep(), step));
  telemetry_.Trace(std::move(judged));
}

}  // namespace clusterkit
