// NodeCore's parts and what they share. Each group of methods is one file of src/core.
//
// Every input does its own work, marks what it touched, and ends in Settle(), which draws the
// consequences in one fixed order: health, elections, serving, announcements. So a consequence
// never runs in the middle of a change.

#ifndef CLUSTERKIT_CORE_IMPL_H_
#define CLUSTERKIT_CORE_IMPL_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "clusterkit/failover_coordinator.h"
#include "clusterkit/failure_detector.h"
#include "clusterkit/gossip_engine.h"
#include "clusterkit/node_core.h"
#include "clusterkit/voter_sets.h"
#include "core/address_leads.h"
#include "core/causes.h"
#include "core/current_epoch.h"
#include "core/links.h"
#include "core/meter.h"
#include "core/saves.h"
#include "engine/copy_exit.h"
#include "engine/copy_sets.h"
#include "engine/data_guard.h"
#include "engine/empty_shard.h"
#include "engine/handover.h"
#include "engine/membership.h"
#include "engine/own_copy.h"
#include "engine/replica_migration.h"
#include "engine/serving.h"
#include "engine/slot_marks.h"
#include "engine/slot_mover.h"
#include "model/node_table.h"

namespace clusterkit {

class NodeCore::Impl final : public NodeCore {
 public:
  Impl(const Options& options, KnownNode self, uint64_t seed, bool restarted,
       std::optional<VoteLedgerState> ledger, Instant now);

  // --- state_io.cc: what is loaded and saved ---------------------------------------------------
  void OnSaved(uint64_t number, Instant now) override;

  // --- node_core.cc: inputs, Settle, outputs -----------------------------------------------------
  void OnTick(Instant now) override;
  void OnFrame(LinkId link, const Frame& frame, Instant now) override;
  void ReportReplication(const ReplicationStatus& status, Instant now) override;
  void ReportHostAlive(Instant now) override;
  void ReportDataPresent(bool present, Instant now) override;
  void ReportStepDown(const std::optional<std::vector<NodeId>>& successors, Instant now) override;
  void EndAuthority() override { serving_.Revoke(); }
  void RequestSave() override { saves_.Want(/*sync=*/true); }
  Ready TakeReady() override;
  Instant NextDeadline() const override;
  CoreStatus Status(Instant now) const override;
  Metrics Measure(Instant now) const override;  // measure.cc
  void ForEachLink(absl::FunctionRef<void(LinkId)> fn) const override {
    links_.ForEachReady([fn](const Link& link) { fn(link.id); });
  }
  void SetTracing(bool on) override { tracing_ = on; }
  void SetThorough(bool on) override { thorough_ = on; }
  const ClusterView& view() const override { return *published_view_; }  // View() may be newer.
  const Options& options() const override { return options_; }

  // --- connections.cc: links, hello, dialling ----------------------------------------------------
  LinkId OnAccept(const std::string& peer_host, Instant now) override;
  void OnLinkUp(LinkId id, Instant now) override;
  void OnLinkDown(LinkId id, LinkDownCause cause, Instant now) override;
  void OnStranger(const std::string& peer_host, const absl::Status& why, Instant now) override;
  void OnBadFrame(LinkId id, const absl::Status& error, Instant now) override;

  // --- commands.cc ------------------------------------------------------------------------------
  absl::Status Meet(const Endpoint& bus, Instant now) override;
  absl::Status AddSlots(const SlotSet& slots, Instant now) override;
  absl::Status RemoveSlots(const SlotSet& slots, Instant now) override;
  absl::Status CompleteImport(const SlotSet& slots, Instant now) override;
  absl::Status Replicate(const NodeId& primary, Instant now) override;
  absl::Status Forget(const NodeId& node, Instant now) override;
  absl::Status SetConfigEpoch(Epoch epoch, Instant now) override;
  absl::Status OverruleDataGuard(Instant now) override;
  absl::Status Reconfigure(const Options& options, Instant now) override;
  bool BumpEpoch(Instant now) override;
  void InjectFaults(const FaultInjection& faults) override { faults_ = faults; }
  const FaultInjection& injected_faults() const override { return faults_; }
  absl::Status KillLinks(const NodeId& peer, LinksWith which, Instant now) override;

  // --- own_role.cc ------------------------------------------------------------------------------
  absl::Status Reset(ResetMode mode, Instant now) override;

  // --- open_slots.cc: slots between two shards ---------------------------------------------------
  absl::Status BeginExport(const SlotSet& slots, const NodeId& to, Instant now) override;
  absl::Status BeginImport(const SlotSet& slots, const NodeId& from, Instant now) override;
  absl::Status EndMigration(const SlotSet& slots, Instant now) override;
  absl::Status BindSlots(const SlotSet& slots, const NodeId& owner, Instant now) override;

  // --- slot_moves.cc: moves that carry themselves out --------------------------------------------
  absl::Status MoveSlots(const SlotSet& slots, const NodeId& to, Instant now) override;
  absl::Status CancelMove(Instant now) override;
  void ReportSlotsTransferred(uint64_t number, const SlotSet& slots, Instant now) override;

  // --- handover.cc: planned changes of a shard's primary -----------------------------------------
  absl::Status Failover(FailoverMode mode, Instant now) override;
  absl::Status Depart(Departure kind, absl::Duration at_most, Instant now) override;

 private:
  friend class NodeCore;  // Its Create() fills in what was loaded.

  // What this node says of itself, but for its current epoch and its progress: they promise
  // nothing, so each message has them as they are. `claim` and `details` stand beside the header
  // because they rarely travel.
  struct Facts {
    Header header;
    SlotSet claim;
    NodeDetails details;
    std::vector<Voter> voters;
    std::shared_ptr<const OpenSlots> open_slots;
    uint64_t open_slots_version = 0;
  };
  // Prompt: as we were when last durable; leaves at once. Durable: as we are; waits for the save.
  enum class Path : uint8_t { kPrompt, kDurable };

  // --- state_io.cc ------------------------------------------------------------------------------
  PersistentState MakeState() const;

  // --- commands.cc ------------------------------------------------------------------------------
  absl::Status CheckMayOwnSlots() const;

  // --- node_core.cc -----------------------------------------------------------------------------
  Instant Begin(Instant now);  // Clamps time; every input starts with it.
  void Settle();
  void Cron();
  bool AtRest() const;
  const ClusterView& View();  // Current, for decisions.
  // Who votes, and what follows from that, as of View().
  void FollowVoters();
  void CountVoters();  // Those of the present view.
  std::shared_ptr<const ClusterView> SharedView();
  void Emit(Event event);
  void EmitAll(std::vector<Event> events);
  const VoteLedger& ledger() const { return coordinator_.ledger(); }
  const KnownNode& self() const { return table_.self(); }
  bool IsPrimary() const { return self().role == Role::kPrimary; }
  std::optional<NodeId> ShardHead() const;  // Ourselves as a primary, else our primary.
  Epoch ShownConfigEpoch() const;           // A replica shows its primary's.
  void FollowEpoch(Epoch shown);            // That a peer shows.
  // Something was said under an epoch that we have not reached yet. It has no effect; by the time
  // we have, it will be said again.
  bool AheadOfUs(const Link& link, Epoch epoch);
  void AddNode(KnownNode node, NodeAdded::By by);
  void RemoveNode(const NodeId& id, std::optional<NodeId> told_by);

  // --- invariants.cc -------------------------------------------------------------------------
  void CheckInvariants();
  bool ThoroughCheckDue();
  void CheckThoroughly() const;

  // --- measure.cc: records of decisions. Each costs copies: ask `tracing_` before ---------------
  template <typename Detail>
  void Trace(Detail detail) {
    ready_.trace.push_back({now_, causes_.last(), std::move(detail)});
  }
  void TraceHealth(const KnownNode& node, Health to, bool vote_open);
  void TraceVote(const NodeId& candidate, const ShardId& shard, const Progress& progress,
                 const FailoverAuthRequest& request, Epoch last_voted,
                 const VoteDecision& decision);
  void TraceElection(const ClusterView& view, const std::vector<ElectionStep>& steps);
  void TraceServing();

  // --- connections.cc ---------------------------------------------------------------------------
  void OnHello(Link& link, const Hello& hello);
  void OnAnswerOfAnother(Link& link, const NodeId& found);
  std::optional<Goodbye> ObjectionTo(const Link& link, const Hello& hello) const;
  void SendHello(const Link& link);
  void OnGoodbye(Link& link, const Goodbye& goodbye);
  void OnOutboundReady(Link& link);
  void CloseLink(LinkId id);  // From our side: never evidence against the peer.
  void Refuse(LinkId id, Goodbye goodbye);
  void DialDue();
  void ExpireLinks();
  void ResetDeafLinks();
  void ForgetLink(const Link& link, LinkDownCause cause);

  // --- addresses.cc -----------------------------------------------------------------------------
  void ApplyAddress(const Link& link, const Header& header);
  void SetAddress(const NodeId& id, const Endpoint& bus, const Endpoint& client,
                  AddressChanged::Cause cause);
  void OnFoundAt(const NodeId& peer, const Endpoint& bus);
  bool AnsweredSince(const NodeId& peer, Instant since);  // At its known address.
  void LookForBetterHost(const Link& link, const std::string& known_host);
  void FollowLeads();
  bool IsLocalTo(const NodeId& teller, const GossipEntry& entry) const;
  void LearnOwnHost();

  // --- twins.cc: two processes with one id -------------------------------------------------------
  bool TurnAwayNewcomer(const Link& link, const Hello& hello);  // True: the link is closed.
  void EndIfTwin(const Link& link, const Goodbye& goodbye);     // May close all links.

  // --- heartbeats.cc: what we say and hear -------------------------------------------------------
  void OnMessage(Link& link, const Message& message);
  bool LoseByInjection(const Link& link, const Message& message);
  // The frame that just came is not listened to. The second closes the link for it.
  void Ignore(LinkId link, FrameRefusal reason);
  void RefuseFrame(const Link& link, FrameRefusal reason, Goodbye goodbye);
  void OnHeartbeat(Link& link, const Header& header, const Heartbeat& heartbeat);
  void OnPong(Link& link, const Header& header, const Heartbeat& heartbeat);
  void MergeGossip(const NodeId& from, const std::vector<GossipEntry>& entries);
  bool AdmitSender(Link& link, const Message& message);
  Header MakeHeader() const;
  void RefreshFacts();
  bool SendBody(Link& link, MessageBody body, Path path);
  bool SendTo(const NodeId& to, MessageBody body, Path path);
  // `asked`: the ping that this is the answer to.
  bool SendHeartbeat(Link& link, Heartbeat::Kind kind, uint64_t stamp, Path path,
                     const Heartbeat* asked = nullptr);
  uint64_t DurableClaimOf(const NodeId& peer);
  bool WithholdsLease(const KnownNode& node);
  bool PredecessorMayServe(const KnownNode& node);
  absl::Duration SupportLastsFor(const NodeId& primary);
  ShardServed ShardMayBeServedFor(const ShardId& shard, const NodeId& primary,
                                  absl::FunctionRef<SlotSet()> slots);
  void SendPings();
  void AskVoters();
  void Ping(const NodeId& peer);
  void Announce();  // An unsolicited PONG to everybody.

  // --- configuration.cc: roles, slots, epochs ----------------------------------------------------
  bool AwaitsReplacement(const Header& header);
  void ApplyHeader(Link& link, const Header& header);
  void ApplyVoting(const Header& header);
  void ApplyTerm(const Header& header);
  void ApplyDetails(const Header& header);
  void ApplyRole(const Header& header);
  void FollowPrimary(const Header& header);
  void PrimaryBecameReplica(const Header& header);
  // All that `owner` owns goes to the heir; nobody claims it until the heir does. A replica of the
  // owner follows the heir.
  void PassOn(const NodeId& owner, const NodeId& heir);
  void PassOnFromDead();
  void ApplyHeartbeatClaim(const Header& header);
  void ReplaceClaim(const NodeId& peer, SlotSet claim);
  void ApplyClaim(const SlotClaim& claim);
  bool MayChangeShard() const;
  void LeaveEmptyShard();
  void LeaveLostShard();
  void OnUpdate(const SlotUpdate& update);
  void SendUpdate(const NodeId& to, const NodeId& owner);
  void TellStaleReplica(const Header& header);
  bool MovesOn(const Header& other) const;
  void ResolveCollision(const Header& header);
  void FollowSuccessor(const Header& header);
  void SetOwnEpoch(Epoch epoch, ConfigEpochChanged::Cause cause, std::optional<NodeId> other);
  Epoch GreatestEpoch() const;
  bool OwnEpochIsUniqueMaximum() const;

  // --- own_role.cc: what this node is --------------------------------------------------------
  void BeginRole(bool data_kept, SlotMigrationChanged::Cause cause);
  void BecomeReplica(const NodeId& primary, RoleChanged::Cause cause);
  void Apply(const Promote& step);
  void Apply(const KeepPlace& step);

  // --- forgetting.cc ----------------------------------------------------------------------------
  void ForgetNode(const NodeId& node, const Membership::Ban& ban, std::optional<NodeId> told_by);
  void ApplyForgotten(const NodeId& from, const std::vector<ForgottenNode>& told);
  void ForgetLeaving();

  // --- health.cc --------------------------------------------------------------------------------
  void Touch(const NodeId& node) { touched_.insert(node); }
  void EvaluateTouched();
  void ApplyHealth(const HealthChanged& change);
  void OnSuspicion(const Header& header, const SuspicionReport& report);
  void OnFailNotice(const FailNotice& notice);
  void QueueReports(const NodeId& subject, bool suspected);
  void FlushReports();

  // --- elections.cc -----------------------------------------------------------------------------
  void AdvanceElection();
  void Apply(const ScheduleElection& step);
  void Apply(const StartElection& step);
  void Apply(const WithdrawElection& step);
  void Apply(const ReportIneligible& step);
  void AskLateVoter(const NodeId& voter);
  void StandForOwnPlace();
  void RecallSuccessor();
  void OnAdmitted();  // As a voter.
  void OnAuthRequest(Link& link, const Header& header, const FailoverAuthRequest& request);
  void OnWithdraw(const Header& header, const FailoverAuthWithdraw& withdraw);
  void OnAuthAck(const Header& header, const FailoverAuthAck& ack);
  void OnAuthRefusal(const Header& header, const FailoverAuthRefusal& refusal);
  void SendProgress(bool final);
  void AdvanceDataGuard();
  void BeginHistory();

  // --- copies.cc: safe writes -------------------------------------------------------------------
  void AdvanceCopies();
  DataGuard::SafeWrites SafeWritesHere();
  bool HasSafeCopy() const;
  bool MayDropCopy();
  void FollowNextPrimary();
  void OnCopiesProposal(Link& link, const Header& header, const CopiesProposal& proposal);
  void OnCopiesAnswer(const Header& header, const CopiesAnswer& answer);

  // --- open_slots.cc ----------------------------------------------------------------------------
  void SettleOpenSlots();
  bool MayTakeSlots();
  enum class Save : uint8_t { kFirst, kSoon };
  void TakeSlots(const SlotSet& slots, Save save = Save::kFirst);  // Without consensus.
  void GiveSlots(const SlotSet& slots, const NodeId& to);
  void LoseSlots(const SlotSet& lost);
  void TellReplicas();

  // --- slot_moves.cc ----------------------------------------------------------------------------
  void AdvanceMove();
  void CarryOut(SlotMover::Decision decision);
  void OnLeftShard(const NodeId& peer, const ShardId& shard);
  void OnSlotMoveStep(Link& link, const Header& header, const SlotMoveStep& step);
  void OnSlotMoveAnswer(const Header& header, const SlotMoveAnswer& answer);

  // --- handover.cc ------------------------------------------------------------------------------
  Handover::Situation HandoverSituation();
  void Apply(Handover::Effects effects);
  void Apply(Handover::Next next);
  void Apply(Handover::End end);

  Options options_;
  Rng rng_;
  uint64_t incarnation_;
  Instant now_;
  Instant last_cron_ = Instant::InfinitePast();
  Instant stranger_told_ = Instant::InfinitePast();  // When the host last heard of one.

  NodeTable table_;
  VoterSets voter_sets_;  // Engines look at it.
  Links links_;
  AddressLeads leads_;
  FailureDetector detector_;
  GossipEngine gossip_;
  FailoverCoordinator coordinator_;
  Serving serving_;
  ReplicaMigration migration_;
  EmptyShard empty_shard_;
  DataGuard data_guard_;
  Membership membership_;
  Handover handover_;
  OwnCopy copy_;
  CopySets copy_sets_;
  CopyExit copy_exit_;
  SlotMarks slot_marks_;
  SlotMover slot_mover_;

  CurrentEpoch epoch_;
  bool host_was_stalled_ = false;
  bool votes_ = false;  // This node is a voter.
  // The versions of the view and of the ledger that `voter_sets_` follows.
  std::pair<uint64_t, uint64_t> voters_as_of_;
  // Since then this node knows of a later leader of its shard. It may still have slots of its own.
  std::optional<Instant> replaced_at_;

  // Voters with which there was no link when the last election began.
  struct {
    FailoverAuthRequest request;
    std::optional<Instant> round;  // When it began.
    absl::btree_set<NodeId> voters;
  } unasked_;

  bool gone_ = false;  // Stopped, left, or ended as a twin.

  absl::btree_set<NodeId> touched_;  // Health to be evaluated in Settle.
  absl::btree_map<NodeId, std::vector<SuspicionReport::Item>> reports_;  // To send in Settle.
  absl::btree_set<NodeId> claims_to_confirm_;  // When what they changed is durable.
  bool announce_ = false;                      // What we say of ourselves changed for all.
  bool ask_voters_ = false;                    // And the voters are to answer it.
  Instant next_question_;                      // To voters that did not answer as we need it.
  Instant lease_when_asked_ = Instant::InfinitePast();  // Until when it was good then.

  std::shared_ptr<const Facts> facts_ = std::make_shared<Facts>();  // As we are.
  std::shared_ptr<const Facts> durable_facts_ = facts_;             // As we were when last durable.
  uint64_t view_version_ = 0;
  std::shared_ptr<const ClusterView> view_;
  std::shared_ptr<const ClusterView> published_view_;
  bool extras_changed_ = true;  // State, guard or lease, since view_ was built.

  Ready ready_;
  Saves saves_;
  FaultInjection faults_;
  Causes causes_;
  Meter meter_;
  bool tracing_ = false, thorough_ = false;  // The second: checks of all invariants.
  uint64_t checked_generation_ = 0;          // Of table_, when CheckThoroughly ran last.
  size_t inputs_unchecked_ = 0;              // Since then.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CORE_IMPL_H_
