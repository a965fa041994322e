// NodeCore's interface, and the parts behind it.
//
// Each input goes to the part that handles it. An input with consequences ends in Settle(), which
// draws them in one fixed order: health, decisions, serving, announcements.

#ifndef CLUSTERKIT_NODE_CORE_IMPL_H_
#define CLUSTERKIT_NODE_CORE_IMPL_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "bare_node/bare_node.h"
#include "clusterkit/failure_detector.h"
#include "clusterkit/gossip_engine.h"
#include "membership/addresses.h"
#include "membership/connections.h"
#include "membership/effect_runner.h"
#include "membership/handshake.h"
#include "membership/health_monitor.h"
#include "membership/heartbeats.h"
#include "membership/inbox.h"
#include "membership/membership.h"
#include "membership/outbox.h"
#include "membership/own_role.h"
#include "membership/peers.h"
#include "membership/protocol.h"
#include "metadata/bootstrap/arbitration.h"
#include "metadata/bootstrap/seed_dialer.h"
#include "metadata/bootstrap/seed_port.h"
#include "node/core/node_core.h"
#include "node/group_node.h"
#include "node/service_node.h"

namespace clusterkit {

class NodeCore::Impl final : public NodeCore, private metadata::SeedPort {
 public:
  static absl::Status CheckCarried(const Options& options, std::optional<uint64_t> store);
  // `store`: see Process.
  static absl::StatusOr<std::unique_ptr<NodeCore>> Make(const Options& options,
                                                        std::optional<PersistentState> state,
                                                        std::optional<uint64_t> store,
                                                        uint64_t seed, Instant now);
  // `loaded` is null on a first start.
  Impl(Process process, KnownNode self, const PersistentState* loaded);

  void OnSaved(uint64_t number, Instant now) override;
  void OnTick(Instant now) override;
  void OnFrame(LinkId link, const Frame& frame, Instant now) override;
  void ReportReplication(const ReplicationStatus& status, Instant now) override;
  void ReportHostAlive(Instant now) override;
  void ReportDataPresent(bool present, Instant now) override;
  void ReportStepDown(const std::optional<std::vector<NodeId>>& successors, Instant now) override;
  void ReportHosting(std::shared_ptr<const metadata::HostReport> report, Instant now) override;
  void ReportOwner(std::shared_ptr<const metadata::OwnerReport> report, Instant now) override;
  void BecomeServiceNode(Instant now) override;
  absl::Status Announce(const JobDetails& details, Instant now) override;
  metadata::SeedPort& seed_port() override { return *this; }
  void EndAuthority() override {
    serving_.Revoke();
    protocol_->EndAuthority();
  }
  void RequestSave() override { outbox_.SaveFirst(); }
  Ready TakeReady() override;
  Instant NextDeadline() const override;
  CoreStatus Status(Instant now) const override;
  Metrics Measure(Instant now) const override;
  void ForEachLink(absl::FunctionRef<void(LinkId)> fn) const override {
    connections_.links().ForEachReady([fn](const Link& link) { fn(link.id); });
  }
  std::vector<Outbound> BusyFrames(absl::Duration held) const override;
  void SetTracing(bool on) override { telemetry_.SetTracing(on); }
  void SetThorough(bool on) override { checks_.thorough = on; }
  const ClusterView& view() const override { return topology_.published(); }
  const Options& options() const override { return process_.options; }
  LinkId OnAccept(const std::string& peer_host, Instant now) override;
  void OnSocket(LinkId id, const Endpoint& local, const Endpoint& remote) override;
  void PromiseResets() override { process_.resets = true; }
  void OnLinkUp(LinkId id, Instant now) override;
  void OnLinkDown(LinkId id, LinkDownCause cause, Instant now) override;
  void OnStranger(const std::string& peer_host, const absl::Status& why, Instant now) override;
  bool Detach(LinkId id) override { return connections_.Detach(id); }
  void OnBadFrame(LinkId id, const absl::Status& error, Instant now) override;
  absl::Status Meet(const Endpoint& bus, Instant now) override;
  absl::Status AddSlots(const SlotSet& slots, Instant now) override;
  absl::Status RemoveSlots(const SlotSet& slots, Instant now) override;
  absl::Status CompleteImport(const SlotSet& slots, Instant now) override;
  absl::Status FinishImport(const SlotSet& slots, Instant now) override;
  absl::Status Recover(const RecoveryPlan& plan, Instant now) override;
  absl::StatusOr<RecoveryPlan> PlanRecovery() override { return protocol_->PlanRecovery(); }
  bool AwaitsCommit() const override { return protocol_->AwaitsCommit(); }
  absl::Status Replicate(const NodeId& primary, Instant now) override;
  absl::Status Forget(const NodeId& node, Instant now) override;
  absl::Status SetConfigEpoch(Epoch epoch, Instant now) override;
  absl::Status OverruleDataGuard(Instant now) override;
  absl::Status Reconfigure(const Options& options, Instant now) override;
  bool BumpEpoch(Instant now) override;
  void InjectFaults(const FaultInjection& faults) override { inbox_.InjectFaults(faults); }
  const FaultInjection& injected_faults() const override { return inbox_.injected_faults(); }
  absl::Status KillLinks(const NodeId& peer, LinksWith which, Instant now) override;
  absl::Status Reset(ResetMode mode, Instant now) override;
  absl::Status BeginExport(const SlotSet& slots, const NodeId& to, Instant now) override;
  absl::Status BeginImport(const SlotSet& slots, const NodeId& from, Instant now) override;
  absl::Status EndMigration(const SlotSet& slots, Instant now) override;
  absl::Status BindSlots(const SlotSet& slots, const NodeId& owner, Instant now) override;
  absl::Status MoveSlots(const SlotSet& slots, const NodeId& to, Instant now) override;
  absl::Status CancelMove(Instant now) override;
  void ReportSlotsTransferred(uint64_t number, const SlotSet& slots, Instant now) override;
  absl::Status Failover(FailoverMode mode, Instant now) override;
  absl::Status Depart(Departure kind, absl::Duration at_most, Instant now) override;

 private:
  // seeds/seed_inputs.cc
  void OnSeeds(const metadata::Seeds& seeds, Instant now) override;
  bool TakeLookupWish() override { return seeds_.TakeLookupWish(); }
  std::string WhyNoCluster() override { return protocol_->WhyNoCluster(); }
  absl::Status Bootstrap(const BootstrapOrder& order, Instant now) override;
  void UseArbiter(std::string pod, Instant now) override;
  std::optional<metadata::ArbiterCall> TakeArbiterCall(Instant now) override;
  void OnArbiterAnswer(const metadata::ArbiterAnswer& answer, Instant now) override;
  uint64_t ConfigAtArbiter(uint64_t cluster) override;

  // state_io.cc
  void Load(const PersistentState& state);
  template <typename Kind>
  Kind* TakeUp() {
    auto job = std::make_unique<Kind>(parts_);
    Kind* const typed = job.get();
    job_ = std::move(job);
    return typed;
  }
  std::unique_ptr<Protocol> ProtocolWithoutMetadata(std::optional<VoteLedgerState> ledger,
                                                    const metadata::Saved& saved);
  PersistentState MakeState() const;

  // node_core.cc
  void Begin(Instant now);  // Every timed input calls Begin() first.
  void Settle();
  // Most inputs of an idle node are probes, which change nothing unless a node fails by them.
  void SettleAfterProbe();
  Instant NextOwnDeadline() const;  // Of all parts but the decider.
  void Cron();
  bool AtRest() const;

  // commands.cc. Run() handles one input, and calls Settle() if `change` returns OK.
  absl::Status Run(Instant now, absl::FunctionRef<absl::Status()> change);
  absl::Status Execute(const Command& command, Instant now);
  void SetOwnDetails(const NodeDetails& details);
  absl::Status RunMove(Instant now, absl::FunctionRef<absl::Status(SlotTransfers&)> change);

  // measure.cc
  void TraceServing();

  // invariants.cc
  void CheckInvariants();
  bool ThoroughCheckDue();
  void CheckThoroughly();

  const NodeTable& table() const { return topology_.table(); }
  const KnownNode& self() const { return table().self(); }
  bool IsPrimary() const { return self().role == Role::kPrimary; }

  Process process_;
  Serving serving_;
  OwnDeparture departure_;
  Ready ready_;
  Topology topology_;
  Telemetry telemetry_{topology_, ready_, process_.now};
  FailureDetector detector_{process_.options};
  GossipEngine gossip_{process_.options};
  Membership membership_{process_.options};
  metadata::Arbitration arbitration_{process_.options};
  // Parts refers to parts not yet constructed, so no part's constructor calls another part.
  const Parts parts_{
      process_, serving_, departure_, ready_, topology_, telemetry_, detector_, gossip_,
      membership_, connections_, outbox_, heartbeats_, effects_, addresses_, health_, peers_, role_,
      seeds_, arbitration_, job_, protocol_,
      [this](auto ledger) { return ProtocolWithoutMetadata(std::move(ledger), {}); }};
  Connections connections_{parts_};
  Outbox outbox_{parts_};
  Heartbeats heartbeats_{parts_};
  EffectRunner effects_{parts_};
  Addresses addresses_{parts_};
  HealthMonitor health_{parts_};
  Peers peers_{parts_};
  OwnRole role_{parts_};
  metadata::SeedDialer seeds_{parts_};
  Handshake handshake_{parts_};
  Inbox inbox_{parts_};
  std::unique_ptr<Job> job_;
  // One of these is `job_`, for the inputs that only this kind of job takes. The others are null.
  BareNode* bare_ = nullptr;
  GroupNode* group_ = nullptr;
  ServiceNode* service_ = nullptr;
  std::unique_ptr<Protocol> protocol_;

  Instant last_cron_ = Instant::InfinitePast();
  uint64_t settled_version_ = 0;  // Of the view.
  bool host_was_stalled_ = false;
  struct {
    bool thorough = false;
    uint64_t generation = 0;  // Of the table, when CheckThoroughly() ran last.
    size_t inputs = 0;        // Since then.
  } checks_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_NODE_CORE_IMPL_H_
