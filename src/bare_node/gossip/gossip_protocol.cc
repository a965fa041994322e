#include "bare_node/gossip/gossip_protocol.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "bare_node/bare_node.h"
#include "bare_node/gossip/voters.h"
#include "bare_node/own_shard.h"
#include "bare_node/slot_transfers.h"
#include "base/check.h"
#include "base/overloaded.h"
#include "base/sweep.h"
#include "membership/effect_runner.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"
#include "membership/own_role.h"
#include "membership/peers.h"

namespace clusterkit {

GossipProtocol::GossipProtocol(const BareParts& parts, std::optional<VoteLedgerState> ledger)
    : Part(parts),
      process_(parts.process),
      node_(parts.node),
      shard_(parts.shard),
      membership_(parts.membership),
      outbox_(parts.outbox),
      effects_(parts.effects),
      peers_(parts.peers),
      role_(parts.role),
      moves_(parts.moves),
      grants_(parts),
      voters_(parts, grants_, std::move(ledger)),
      claims_(parts),
      roles_(parts, voters_, claims_),
      acceptor_(parts, voters_, grants_, claims_),
      candidate_(parts, voters_, grants_),
      data_(parts, voters_),
      slots_(parts, voters_, claims_),
      forgetting_(parts) {}

void GossipProtocol::Decide() {
  roles_.FollowIfDue();
  roles_.PassOnFromDead();  // First, or this node would stand against a primary that is replaced.
  voters_.Follow();
  candidate_.OnHandover(shard_.handover.AdvanceReplica(node_.HandoverSituation()));
  if (!Frozen()) candidate_.Advance();
  forgetting_.ForgetLeaving();
  AdvanceDeparture();
  slots_.TakeDue();
  // A slot that moved without its data would lose safe writes.
  if (shard_.slot_marks.open()->plan())
    moves_.Advance(voters_.quorum().Confirmed(View(), now_) && !shard_.data_guard.active());
  voters_.Follow();  // A promotion makes this node a voter now, and not at the next input.
  claims_.LeaveLostShard();
  claims_.LeaveEmptyShard();
  data_.Advance(AcceptedSet());
}

void GossipProtocol::AdvanceDeparture() {
  node_.AdvanceDeparture({.obstacle = node_.CheckCopyMayLeave()});
}

std::optional<ServeLease::Ends> GossipProtocol::LeaseEnd() {
  // The vote of this node for a successor may still count.
  if (Frozen() || voters_.ledger().BlockedFor(self().shard, table_.self_id(), now_))
    return std::nullopt;
  const std::optional<Instant> end = voters_.quorum().LeaseEnd(View(), now_);
  return end ? std::optional(ServeLease::Ends{*end}) : std::nullopt;
}

// --- What peers say ------------------------------------------------------------------------------

bool GossipProtocol::Hears(Link& /*link*/, const Message& message) {
  return !roles_.AwaitsReplacement(message.header);
}

void GossipProtocol::OnHeader(Link& link, const Message& message, bool current) {
  const Header& header = message.header;
  voters_.coordinator().OnProgress(header.sender, header.progress, std::nullopt);
  if (current) roles_.ApplyHeader(link, header);
  // The header may have changed who votes. The body is judged and answered by the new voters.
  if (!voters_.current()) voters_.Follow();
}

void GossipProtocol::OnPong(const Header& header, const Heartbeat& pong, Instant sent) {
  FailoverCoordinator& coordinator = voters_.coordinator();
  voters_.quorum().OnSuccessorSpoke(header, sent);
  if (!pong.voters.empty()) voters_.sets().Learn(pong.voters);
  coordinator.OnCounts(header.sender, header.voters_digest);
  if (!pong.withholds_lease)
    voters_.quorum().OnVoterAnswered(header.sender, header.voters_digest, sent);
  if (coordinator.OnVoterAnswered(View(), header, pong, sent, epoch_.value())) voters_.OnAdmitted();
}

void GossipProtocol::OnBody(Link& link, const Message& message) {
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
        effects_.Carry(shard_.handover.OnPauseRequest(header, body, node_.HandoverSituation()));
      },
      [&](const SlotMoveStep& body) { slots_.OnMoveStep(link, header, body); },
      [&](const SlotMoveAnswer& body) { moves_.OnAnswer(header, body); },
      [](const SuspicionReport&) {},
      [](const FailNotice&) {}};
  std::visit(dispatch, message.body);
}

// --- What happens here ---------------------------------------------------------------------------

absl::Status GossipProtocol::Execute(const Command& command) {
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
absl::Status GossipProtocol::Reset(ResetMode mode) {
  candidate_.OnHandover(shard_.handover.GiveUp());
  peers_.Disconnect();
  candidate_.Resign();
  peers_.RemoveAll();
  role_.Reset(mode, [&] { voters_.Reset(mode); });
  return absl::OkStatus();
}

// An operator has told this node to follow another primary.
void GossipProtocol::FollowNextPrimary() {
  if (!shard_.copy_exit.next_primary()) return;
  const NodeId next = *shard_.copy_exit.next_primary();
  const KnownNode* primary = table_.Find(next);
  if (primary == nullptr || primary->role != Role::kPrimary) {
    shard_.copy_exit.Follow(std::nullopt);
  } else if (primary->shard == self().shard || node_.MayDropCopy()) {
    role_.BecomeReplica(next, RoleChanged::Cause::kCommand);
  }
}

void GossipProtocol::OnLinked(const NodeId& peer) { candidate_.AskLateVoter(peer); }

// This node may have supported the added node's lease before a restart.
void GossipProtocol::OnNodeAdded(const NodeId& node) { grants_.Support(node); }

void GossipProtocol::OnNodeRemoved(const NodeId& node) {
  voters_.coordinator().Untrack(node);
  voters_.quorum().Untrack(node);
}

void GossipProtocol::OnNewRole() {
  voters_.quorum().OnNewRole(now_);
  voters_.coordinator().OnOwnProgress(shard_.copy.progress(), shard_.copy.current_at());
}

void GossipProtocol::OnReplicationReported() {
  voters_.coordinator().OnOwnProgress(shard_.copy.progress(), shard_.copy.current_at());
}

bool GossipProtocol::OnSaved() {
  claims_.OnSaved();
  return false;
}

void GossipProtocol::OnCron() {
  // No metadata remembers who has taken a slot, so that save is not put off.
  const bool large = table_.size() > kSlice;
  outbox_.SetSavePause(large ? SavePause(table_.size(), options_) : absl::ZeroDuration(),
                       /*soon_too=*/false);
  const std::optional<NodeId> orphan = shard_.migration.Evaluate(View(), now_);
  if (orphan && !Frozen() && node_.MayDropCopy())
    role_.BecomeReplica(*orphan, RoleChanged::Cause::kOrphan);
  FollowNextPrimary();
  if (!IsPrimary()) return;
  for (auto& [owner, slots] : shard_.slot_marks.ForgottenByOwners(table_)) {
    outbox_.SendTo(owner, SlotMoveStep{SlotMoveStep::Step::kOpen, slots});
  }
}

// --- What this node says -------------------------------------------------------------------------

void GossipProtocol::Describe(Header& header) {
  voters_.Count();
  header.abstaining = voters_.coordinator().Abstaining();
  header.voters_digest = voters_.sets().own();
}

std::vector<Voter> GossipProtocol::CountedVoters() { return voters_.sets().own_voters(); }

uint64_t GossipProtocol::Promises() const {
  return voters_.ledger().promises() + candidate_.rounds();
}

bool GossipProtocol::HasOpenVote() const { return !voters_.ledger().OpenRounds(now_).empty(); }

void GossipProtocol::Complete(Heartbeat& heartbeat, const NodeId& peer, const Heartbeat* /*asked*/,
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

Protocol::Questions GossipProtocol::WhomToHear() const {
  return {voters_.coordinator().Abstaining(), voters_.coordinator().FormerVoters()};
}

// --- Questions -----------------------------------------------------------------------------------

bool GossipProtocol::ElectionIsOpen(const ShardId& shard) const {
  return voters_.coordinator().RoundOpen(shard, now_);
}

bool GossipProtocol::Confirmed() {
  return !voters_.coordinator().Abstaining() && voters_.quorum().Confirmed(View(), now_);
}

bool GossipProtocol::AtRest() const {
  return !voters_.ledger().BlockedFor(self().shard, table_.self_id(), now_) &&
         !voters_.coordinator().Abstaining();
}

// While the host is stalled, elections stand still.
Instant GossipProtocol::NextDeadline() const {
  return HostIsStalled() ? Instant::InfiniteFuture() : voters_.coordinator().NextDeadline();
}

void GossipProtocol::Save(PersistentState& state) const {
  state.ledger = voters_.coordinator().state();
}

void GossipProtocol::Measure(Metrics::Gauges& gauges) const {
  gauges.last_vote_epoch = voters_.ledger().LastVoteEpoch().value;
  gauges.abstaining = voters_.coordinator().Abstaining();
  gauges.campaigning = voters_.coordinator().RoundStartedAt().has_value();
}

void GossipProtocol::CheckThoroughly(absl::FunctionRef<bool(const NodeId&)> known) {
  CLUSTERKIT_CHECK(voters_.coordinator().RemembersOnly(known));
  CLUSTERKIT_CHECK(voters_.quorum().RemembersOnly(known));
  const VoteLedger& votes = voters_.ledger();
  CLUSTERKIT_CHECK(std::max(votes.LastVoteEpoch(), votes.floor()) <= epoch_.value());
}

// --- OwnData -------------------------------------------------------------------------------------

OwnData::OwnData(const BareParts& parts, Voters& voters)
    : Part(parts),
      process_(parts.process),
      shard_(parts.shard),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      effects_(parts.effects),
      role_(parts.role),
      voters_(voters) {}

void OwnData::Advance(const CopySet& stored) {
  Guard(stored);
  // An importing primary has keys before it owns its first slot.
  const bool has_data = table_.OwnsSlots() || !shard_.slot_marks.open()->HasNoMarks();
  const bool leads = IsPrimary() && has_data && !shard_.data_guard.active();
  // Only metadata elects a primary for safe writes, so no set is proposed here.
  const auto leaving = [](const NodeId& /*replica*/) { return false; };
  effects_.Carry(shard_.copy_sets.Advance(
      *SharedView(), {shard_.copy.status(), Epoch(), stored, leaving, leads, now_}));
}

void OwnData::Guard(const CopySet& stored) {
  using SafeWrites = DataGuard::SafeWrites;
  // A host that names no copy reports by itself whether its data is there.
  const CopyId own{table_.self_id(), shard_.copy.status().copy};
  const bool lacks =
      IsPrimary() && own.number != 0 && shard_.copy.reported() && !stored.Admits(own);
  const DataGuard::Authority authority{voters_.quorum().Confirmed(View(), now_),
                                       shard_.serving.lease()->until() > now_,
                                       lacks ? SafeWrites::kMissing : SafeWrites::kThere};
  const DataGuard::Decision decision =
      shard_.data_guard.Advance(table_, View(), shard_.copy.progress(), authority, now_);
  if (decision.begins_history) BeginHistory();
  shard_.serving.FallSilent(decision.silent);
  if (decision.changed) {
    shard_.serving.Revoke();
    heartbeats_.Announce();
    Emit(DataGuardChanged{shard_.data_guard.active(), shard_.data_guard.successor(),
                          shard_.data_guard.steps_down()});
  }
  if (decision.ask.empty()) return;
  for (const NodeId& replica : decision.ask) outbox_.SendTo(replica, StandRequest{});
}

// Begins a new leader epoch, because this primary continues from old data or none. Replicas may
// have higher offsets, and must not look fresher than the writes to come.
void OwnData::BeginHistory() {
  // Other primaries may do the same at the same moment, so the epochs are spread at random.
  const uint64_t spread = process_.rng.Below(View().slot_owners().size());
  role_.SetConfigEpoch({topology_.GreatestEpoch().value + 1 + spread},
                       ConfigEpochChanged::Cause::kDataLost, std::nullopt);
  shard_.serving.Revoke();
  voters_.quorum().BeginAnew(now_);
}

}  // namespace clusterkit
