#include "core/gossip/gossip_decider.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "base/check.h"
#include "base/overloaded.h"
#include "base/sweep.h"
#include "core/effect_runner.h"
#include "core/heartbeats.h"
#include "core/outbox.h"
#include "core/own_role.h"
#include "core/peers.h"
#include "core/slot_transfers.h"

namespace clusterkit {

GossipDecider::GossipDecider(const Platform& platform, std::optional<VoteLedgerState> ledger)
    : Part(platform),
      process_(platform.process),
      shard_(platform.shard),
      membership_(platform.membership),
      outbox_(platform.outbox),
      effects_(platform.effects),
      peers_(platform.peers),
      role_(platform.role),
      moves_(platform.moves),
      grants_(platform),
      voters_(platform, grants_, std::move(ledger)),
      claims_(platform),
      roles_(platform, voters_, claims_),
      acceptor_(platform, voters_, grants_, claims_),
      candidate_(platform, voters_, grants_),
      data_(platform, voters_),
      slots_(platform, voters_, claims_),
      forgetting_(platform) {}

void GossipDecider::Decide() {
  roles_.FollowIfDue();
  roles_.PassOnFromDead();  // First, or this node would stand against a primary that is replaced.
  voters_.Follow();
  candidate_.OnHandover(shard_.handover.AdvanceReplica(role_.HandoverSituation()));
  if (!Frozen()) candidate_.Advance();
  forgetting_.ForgetLeaving();
  role_.AdvanceDeparture();
  slots_.TakeDue();
  // A slot that moved without its data would lose safe writes.
  if (shard_.slot_marks.open()->plan())
    moves_.Advance(voters_.quorum().Confirmed(View(), now_) && !shard_.data_guard.active());
  voters_.Follow();  // A promotion makes this node a voter now, and not at the next input.
  claims_.LeaveLostShard();
  claims_.LeaveEmptyShard();
  data_.Advance(AcceptedSet());
}

std::optional<ServeLease::Ends> GossipDecider::LeaseEnd() {
  // The vote of this node for a successor may still count.
  if (Frozen() || voters_.ledger().BlockedFor(self().shard, table_.self_id(), now_))
    return std::nullopt;
  const std::optional<Instant> end = voters_.quorum().LeaseEnd(View(), now_);
  return end ? std::optional(ServeLease::Ends{*end}) : std::nullopt;
}

// --- What peers say ------------------------------------------------------------------------------

bool GossipDecider::Hears(Link& /*link*/, const Message& message) {
  return !roles_.AwaitsReplacement(message.header);
}

void GossipDecider::OnHeader(Link& link, const Message& message, bool current) {
  const Header& header = message.header;
  voters_.coordinator().OnProgress(header.sender, header.progress, std::nullopt);
  if (current) roles_.ApplyHeader(link, header);
  // The header may have changed who votes. The body is judged and answered by the new voters.
  if (!voters_.current()) voters_.Follow();
}

void GossipDecider::OnPong(const Header& header, const Heartbeat& pong, Instant sent) {
  FailoverCoordinator& coordinator = voters_.coordinator();
  voters_.quorum().OnSuccessorSpoke(header, sent);
  if (!pong.voters.empty()) voters_.sets().Learn(pong.voters);
  coordinator.OnCounts(header.sender, header.voters_digest);
  if (!pong.withholds_lease)
    voters_.quorum().OnVoterAnswered(header.sender, header.voters_digest, sent);
  if (coordinator.OnVoterAnswered(View(), header, pong, sent, epoch_.value())) voters_.OnAdmitted();
}

void GossipDecider::OnBody(Link& link, const Message& message) {
  const Header& header = message.header;
  const Overloaded dispatch{
      [&](const Heartbeat& body) { forgetting_.OnBansHeard(header.sender, body.forgotten); },
      [&](const ProgressReport& body) {
        voters_.coordinator().OnProgress(header.sender, header.progress,
                                         body.final ? std::optional(body.primary) : std::nullopt);
      },
      [&](const FailoverAuthRequest& body) {
        if (!Frozen() && !IsAhead(link, body.epoch)) acceptor_.OnVoteRequest(link, header, body);
      },
      [&](const FailoverAuthAck& body) { candidate_.OnVote(header, body); },
      [&](const FailoverAuthRefusal& body) { candidate_.OnRefusal(header, body); },
      [&](const FailoverAuthWithdraw& body) { acceptor_.OnWithdraw(header, body); },
      [&](const SlotUpdate& body) {
        if (!IsAhead(link, body.config_epoch)) claims_.OnUpdate(body);
      },
      [&](const StandRequest& body) {
        if (self().primary != header.sender) return;
        if (body.catch_up) {
          candidate_.OnHandover(
              shard_.handover.Begin(header.sender, /*force=*/false, /*anyway=*/false, now_));
        } else if (shard_.data_guard.HeedsStandRequest(table_, View(), shard_.copy.progress(),
                                                       header, now_)) {
          voters_.coordinator().OnStandRequest(header.sender, header.config_epoch, header.progress,
                                               now_);
        }
      },
      [&](const PauseRequest& body) {
        effects_.Carry(shard_.handover.OnPauseRequest(header, body, role_.HandoverSituation()));
      },
      [&](const SlotMoveStep& body) { slots_.OnMoveStep(link, header, body); },
      [&](const SlotMoveAnswer& body) { moves_.OnAnswer(header, body); },
      [](const SuspicionReport&) {},
      [](const FailNotice&) {}};
  std::visit(dispatch, message.body);
}

// --- What happens here ---------------------------------------------------------------------------

absl::Status GossipDecider::Execute(const Command& command) {
  const auto set_epoch = [this](Epoch epoch) {
    role_.SetConfigEpoch(epoch, ConfigEpochChanged::Cause::kCommand, std::nullopt);
    return absl::OkStatus();
  };
  const Overloaded execute{
      [&](const command::AddSlots& add) { return slots_.Add(add.slots); },
      [&](const command::RemoveSlots& remove) { return slots_.Remove(remove.slots); },
      [&](const command::CompleteImport& import) { return slots_.CompleteImport(import.slots); },
      [&](const command::BindSlots& bind) { return slots_.Bind(bind.slots, bind.owner); },
      [&](const command::Replicate& replicate) {
        shard_.copy_exit.Follow(replicate.primary);
        FollowNextPrimary();
        return absl::OkStatus();
      },
      [&](const command::Forget& forget) { return forgetting_.Forget(forget.node); },
      [&](const command::Reset& reset) { return Reset(reset.mode); },
      [&](const command::Failover& failover) {
        return candidate_.Failover(failover.mode, failover.primary);
      },
      [&](const command::SetConfigEpoch& set) { return set_epoch(set.epoch); },
      [&](const command::BumpEpoch&) {
        if (topology_.OwnEpochIsUniqueMaximum())
          return absl::AlreadyExistsError("no epoch is as great");
        return set_epoch({topology_.GreatestEpoch().value + 1});
      },
      [&](const command::OverruleDataGuard&) { return shard_.data_guard.Overrule(); },
      [&](const command::FinishImport& import) { return slots_.FinishImport(import.slots); },
      [&](const command::Recover&) { return PlanRecovery().status(); }};
  return std::visit(execute, command);
}

// A reset forgets all nodes, and so ends all agreements with them. Decide() ends a slot move, as it
// does whenever the move's target is forgotten.
absl::Status GossipDecider::Reset(ResetMode mode) {
  candidate_.OnHandover(shard_.handover.GiveUp());
  peers_.Disconnect();
  candidate_.Resign();
  peers_.RemoveAll();
  role_.Reset(mode, [&] { voters_.Reset(mode); });
  return absl::OkStatus();
}

// An operator has told this node to follow another primary.
void GossipDecider::FollowNextPrimary() {
  if (!shard_.copy_exit.next_primary()) return;
  const NodeId next = *shard_.copy_exit.next_primary();
  const KnownNode* primary = table_.Find(next);
  if (primary == nullptr || primary->role != Role::kPrimary) {
    shard_.copy_exit.Follow(std::nullopt);
  } else if (primary->shard == self().shard || role_.MayDropCopy()) {
    role_.BecomeReplica(next, RoleChanged::Cause::kCommand);
  }
}

void GossipDecider::OnLinked(const NodeId& peer) { candidate_.AskLateVoter(peer); }

// This node may have supported the added node's lease before a restart.
void GossipDecider::OnNodeAdded(const NodeId& node) { grants_.Support(node); }

void GossipDecider::OnNodeRemoved(const NodeId& node) {
  voters_.coordinator().Untrack(node);
  voters_.quorum().Untrack(node);
}

void GossipDecider::OnNewRole() {
  voters_.quorum().OnNewRole(now_);
  voters_.coordinator().OnOwnProgress(shard_.copy.progress(), shard_.copy.current_at());
}

void GossipDecider::OnReplicationReported() {
  voters_.coordinator().OnOwnProgress(shard_.copy.progress(), shard_.copy.current_at());
}

bool GossipDecider::OnSaved() {
  claims_.OnSaved();
  return false;
}

void GossipDecider::OnCron() {
  // No metadata remembers who has taken a slot, so that save is not put off.
  const bool large = table_.size() > kSlice;
  outbox_.SetSavePause(large ? SavePause(table_.size(), options_) : absl::ZeroDuration(),
                       /*soon_too=*/false);
  const std::optional<NodeId> orphan = shard_.migration.Evaluate(View(), now_);
  if (orphan && !Frozen() && role_.MayDropCopy())
    role_.BecomeReplica(*orphan, RoleChanged::Cause::kOrphan);
  FollowNextPrimary();
  if (!IsPrimary()) return;
  for (auto& [owner, slots] : shard_.slot_marks.ForgottenByOwners(table_)) {
    outbox_.SendTo(owner, SlotMoveStep{SlotMoveStep::Step::kOpen, slots});
  }
}

// --- What this node says -------------------------------------------------------------------------

void GossipDecider::Describe(Header& header) {
  voters_.Count();
  header.abstaining = voters_.coordinator().Abstaining();
  header.voters_digest = voters_.sets().own();
}

std::vector<Voter> GossipDecider::CountedVoters() { return voters_.sets().own_voters(); }

uint64_t GossipDecider::Promises() const {
  return voters_.ledger().promises() + candidate_.rounds();
}

bool GossipDecider::HasOpenVote() const { return !voters_.ledger().OpenRounds(now_).empty(); }

void GossipDecider::Complete(Heartbeat& heartbeat, const NodeId& peer, const Heartbeat* /*asked*/,
                             bool durable) {
  const FailoverCoordinator& coordinator = voters_.coordinator();
  const Heartbeat::Kind kind = heartbeat.kind;
  if (const KnownNode* node = table_.Find(peer)) {
    const PeerFacts& facts = table_.facts(peer);
    // The peer relies on the echoed digest, so the claim must outlast a power cut.
    const bool awaited = durable && outbox_.saves().IsAwaited(facts.claim_saved_by);
    heartbeat.known_claim_digest = awaited ? facts.claim_digest : claims_.DurableClaimOf(peer);
    heartbeat.withholds_lease =
        kind == Heartbeat::Kind::kPong && (Frozen() || grants_.Withholds(*node, coordinator));
    if (kind == Heartbeat::Kind::kPong && !heartbeat.withholds_lease) grants_.Support(peer);
    heartbeat.asks_voters =
        kind == Heartbeat::Kind::kPing && !voters_.sets().Knows(facts.voters_digest);
  } else {
    heartbeat.withholds_lease = true;  // An unknown peer gets no lease.
  }
  heartbeat.forgotten = membership_.BansFor(peer, now_, process_.rng);
}

Decider::Questions GossipDecider::WhomToHear() const {
  return {voters_.coordinator().Abstaining(), voters_.coordinator().FormerVoters()};
}

// --- Questions -----------------------------------------------------------------------------------

bool GossipDecider::ElectionIsOpen(const ShardId& shard) const {
  return voters_.coordinator().RoundOpen(shard, now_);
}

bool GossipDecider::Confirmed() {
  return !voters_.coordinator().Abstaining() && voters_.quorum().Confirmed(View(), now_);
}

bool GossipDecider::AtRest() const {
  return !voters_.ledger().BlockedFor(self().shard, table_.self_id(), now_) &&
         !voters_.coordinator().Abstaining();
}

// While the host is stalled, elections stand still.
Instant GossipDecider::NextDeadline() const {
  return HostIsStalled() ? Instant::InfiniteFuture() : voters_.coordinator().NextDeadline();
}

void GossipDecider::Save(PersistentState& state) const {
  state.ledger = voters_.coordinator().state();
}

void GossipDecider::Measure(Metrics::Gauges& gauges) const {
  gauges.last_vote_epoch = voters_.ledger().LastVoteEpoch().value;
  gauges.abstaining = voters_.coordinator().Abstaining();
  gauges.campaigning = voters_.coordinator().RoundStartedAt().has_value();
}

void GossipDecider::CheckThoroughly(absl::FunctionRef<bool(const NodeId&)> known) {
  CLUSTERKIT_CHECK(voters_.coordinator().RemembersOnly(known));
  CLUSTERKIT_CHECK(voters_.quorum().RemembersOnly(known));
  const VoteLedger& votes = voters_.ledger();
  CLUSTERKIT_CHECK(std::max(votes.LastVoteEpoch(), votes.floor()) <= epoch_.value());
}

}  // namespace clusterkit
