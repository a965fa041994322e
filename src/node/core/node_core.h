// The protocol as a state machine: inputs in, one ordered batch of effects out.

#ifndef CLUSTERKIT_NODE_CORE_NODE_CORE_H_
#define CLUSTERKIT_NODE_CORE_NODE_CORE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/event.h"
#include "clusterkit/message.h"
#include "clusterkit/metrics.h"
#include "clusterkit/node_status.h"
#include "clusterkit/options.h"
#include "clusterkit/record.h"
#include "clusterkit/replication_status.h"
#include "clusterkit/state_store.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "membership/ready.h"

namespace clusterkit {

// No I/O, clock, thread or lock. Thread-compatible: one thread at a time.
// Same state, seed and inputs: same outputs, byte for byte.
//
// `now` is the loop's time. One before the last counts as the last. After every input take the
// batch with TakeReady().
class NodeCore {
 public:
  // `state` as loaded, or empty on a first start: an identity is then drawn from the seed, and
  // the first batch saves it. InvalidArgument: options or state contradict themselves.
  static absl::StatusOr<std::unique_ptr<NodeCore>> Create(const Options& options,
                                                          std::optional<PersistentState> state,
                                                          uint64_t seed, Instant now);
  // The same for a host that carries Heartbeat::record, PersistentState::record and
  // Ready::record_events. Only such a node founds or joins a record. `store`: see
  // StateStore::Identity.
  static absl::StatusOr<std::unique_ptr<NodeCore>> CreateWithMetadata(
      const Options& options, std::optional<PersistentState> state, uint64_t store, uint64_t seed,
      Instant now);
  virtual ~NodeCore() = default;

  // --- Inputs --------------------------------------------------------------------------------
  virtual void OnTick(Instant now) = 0;
  // A peer connected to us. `peer_host` is its address as the transport sees it.
  virtual LinkId OnAccept(const std::string& peer_host, Instant now) = 0;
  // The socket addresses of a link: see Transport::SocketOf. Call it, if they are known, before
  // OnLinkUp, or for an accepted link before its first frame.
  virtual void OnSocket(LinkId link, const Endpoint& local, const Endpoint& remote) = 0;
  // Call it before the first link, if Transport::UseResets holds and Ready::resets is obeyed.
  virtual void PromiseResets() = 0;
  // A dial succeeded.
  virtual void OnLinkUp(LinkId link, Instant now) = 0;
  // A dial failed or a link ended. Once per link; unknown links are ignored.
  virtual void OnLinkDown(LinkId link, LinkDownCause cause, Instant now) = 0;
  virtual void OnFrame(LinkId link, const Frame& frame, Instant now) = 0;
  // Bytes arrived that are no frame, or, with PermissionDenied, the peer is not trusted. Closes the
  // link and reports the peer.
  virtual void OnBadFrame(LinkId link, const absl::Status& error, Instant now) = 0;
  // Forgets an accepted link on which nothing was heard yet, and leaves it open. Returns false if
  // the link is of another kind, or has been refused.
  virtual bool Detach(LinkId link) = 0;
  // Somebody who is not trusted was refused before there was a link. Reports him.
  virtual void OnStranger(const std::string& peer_host, const absl::Status& why, Instant now) = 0;
  // Save `number` and all before it are durable.
  virtual void OnSaved(uint64_t number, Instant now) = 0;

  // From the host. See Node for their meaning.
  virtual void ReportReplication(const ReplicationStatus& status, Instant now) = 0;
  virtual void ReportHostAlive(Instant now) = 0;
  virtual void ReportDataPresent(bool present, Instant now) = 0;
  // Node::StepDown; without a value, Node::CancelStepDown.
  virtual void ReportStepDown(const std::optional<std::vector<NodeId>>& /*successors*/,
                              Instant /*now*/) {}
  // Only the node of a service gets the first of these, and only that of a group the second.
  virtual void ReportHosting(std::shared_ptr<const metadata::HostReport> report, Instant now) = 0;
  virtual void ReportOwner(std::shared_ptr<const metadata::OwnerReport> report, Instant now) = 0;
  // A node with Options::group is of a group from its start. Any other is a bare node until this
  // call. REQUIRES: Options::safe_writes.
  virtual void BecomeServiceNode(Instant now) = 0;
  // InvalidArgument: Options::details leaves no room for these details.
  virtual absl::Status Announce(const JobDetails& details, Instant now) = 0;
  virtual metadata::SeedPort& seed_port() = 0;  // For the library's own use.
  virtual void ReportSlotsTransferred(uint64_t number, const SlotSet& slots, Instant now) = 0;

  // --- Commands: not OK means that nothing changed. See Node for each. -----------------------
  virtual absl::Status Meet(const Endpoint& bus, Instant now) = 0;
  virtual absl::Status AddSlots(const SlotSet& slots, Instant now) = 0;
  virtual absl::Status RemoveSlots(const SlotSet& slots, Instant now) = 0;
  virtual absl::Status CompleteImport(const SlotSet& slots, Instant now) = 0;
  virtual absl::Status FinishImport(const SlotSet& slots, Instant now) = 0;
  virtual absl::Status Recover(const RecoveryPlan& plan, Instant now) = 0;
  virtual absl::Status Replicate(const NodeId& primary, Instant now) = 0;
  virtual absl::Status Forget(const NodeId& node, Instant now) = 0;
  virtual absl::Status Reset(ResetMode mode, Instant now) = 0;
  virtual absl::Status SetConfigEpoch(Epoch epoch, Instant now) = 0;
  virtual absl::Status OverruleDataGuard(Instant now) = 0;
  virtual absl::Status Reconfigure(const Options& options, Instant now) = 0;
  virtual bool BumpEpoch(Instant now) = 0;
  virtual absl::Status BeginExport(const SlotSet& slots, const NodeId& to, Instant now) = 0;
  virtual absl::Status BeginImport(const SlotSet& slots, const NodeId& from, Instant now) = 0;
  virtual absl::Status EndMigration(const SlotSet& slots, Instant now) = 0;
  virtual absl::Status BindSlots(const SlotSet& slots, const NodeId& owner, Instant now) = 0;
  virtual absl::Status MoveSlots(const SlotSet& slots, const NodeId& to, Instant now) = 0;
  virtual absl::Status CancelMove(Instant now) = 0;
  virtual absl::Status Failover(FailoverMode mode, Instant now) = 0;
  virtual absl::Status Depart(Departure kind, absl::Duration at_most, Instant now) = 0;
  virtual void InjectFaults(const FaultInjection& faults) = 0;
  virtual const FaultInjection& injected_faults() const = 0;
  virtual absl::Status KillLinks(const NodeId& peer, LinksWith which, Instant now) = 0;

  // This node takes part no longer: views given out must not be served from, from now on. Peers
  // see closed links, and may have replaced it within moments.
  virtual void EndAuthority() = 0;
  // The next batch has a save that must be synced, whether or not the state has changed.
  virtual void RequestSave() {}

  // --- Outputs -------------------------------------------------------------------------------
  virtual Ready TakeReady() = 0;                // Moves the pending batch out.
  virtual Instant NextDeadline() const = 0;     // Call OnTick no later than this.
  virtual const ClusterView& view() const = 0;  // As last put into a batch.
  virtual CoreStatus Status(Instant now) const = 0;
  virtual Metrics Measure(Instant now) const = 0;  // Without what a Node adds.
  // Those that are up; for what only a transport knows of them.
  virtual void ForEachLink(absl::FunctionRef<void(LinkId)> fn) const = 0;
  // For Node::ReportBusy. They are sent at once.
  virtual std::vector<Outbound> BusyFrames(absl::Duration /*held*/) const { return {}; }
  // Off at first. While it is on, Ready::trace tells of each decision.
  virtual void SetTracing(bool on) = 0;
  // Off at first. While it is on, the core looks for contradictions in all that it remembers after
  // each input, and ends the process if it finds one. Takes time; tests do it.
  virtual void SetThorough(bool on) = 0;
  virtual const Options& options() const = 0;
  virtual absl::StatusOr<RecoveryPlan> PlanRecovery() = 0;
  // Whether a command waits for a commit that is likely to come.
  virtual bool AwaitsCommit() const = 0;

 private:
  class Impl;  // The only one that derives.
  NodeCore() = default;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_NODE_CORE_NODE_CORE_H_
