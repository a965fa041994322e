// The control plane alone: one member of a cluster, wired to a network, a disk and a clock.

#ifndef CLUSTERKIT_NODE_H_
#define CLUSTERKIT_NODE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/codec.h"
#include "clusterkit/event.h"
#include "clusterkit/event_loop.h"
#include "clusterkit/group_handle.h"
#include "clusterkit/group_worker.h"
#include "clusterkit/metrics.h"
#include "clusterkit/node_status.h"
#include "clusterkit/observer.h"
#include "clusterkit/options.h"
#include "clusterkit/record.h"
#include "clusterkit/replication_status.h"
#include "clusterkit/state_store.h"
#include "clusterkit/trace.h"
#include "clusterkit/transport.h"

namespace clusterkit {

// How a view crosses from the loop thread to all others.
//
// Hands the latest view from the loop thread to all others.
class ViewPublisher {
 public:
  explicit ViewPublisher(std::shared_ptr<const ClusterView> first);
  void Publish(std::shared_ptr<const ClusterView> view);  // Loop thread.
  std::shared_ptr<const ClusterView> Latest() const;      // Any thread.
  uint64_t version() const { return version_.load(std::memory_order_acquire); }

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const ClusterView> view_;
  std::atomic<uint64_t> version_;
};

// A thread's own handle on the latest view: one atomic load when nothing changed. One thread
// each; must not outlive the publisher it reads from.
class ViewReader {
 public:
  explicit ViewReader(const ViewPublisher* publisher)
      : publisher_(publisher), view_(publisher->Latest()) {}

  const ClusterView& Get() {
    if (publisher_->version() != view_->version()) view_ = publisher_->Latest();
    return *view_;
  }

 private:
  const ViewPublisher* publisher_;
  std::shared_ptr<const ClusterView> view_;
};

// One member of a cluster. Loop thread only, except where noted. A Node starts
// no thread, but for the calls to an arbiter, and never logs: it reports by Events. Only a broken
// invariant aborts the process.
class Node {
 public:
  // Not owned; all must outlive the Node.
  struct Deps {
    EventLoop* loop = nullptr;
    Transport* transport = nullptr;
    Dialect* dialect = nullptr;  // A Codec, for example; see clusterkit/wire/protobuf_codec.h.
    StateStore* store = nullptr;
    Observer* observer = nullptr;  // May be null.
    TraceSink* trace = nullptr;    // Null: nothing is traced.
  };

  // Loads the state, or draws an identity and saves it, then listens on options.bus_listen, or on
  // options.bus if that is not set.
  // The store's, the options' or the transport's error; nothing keeps running then.
  static absl::StatusOr<std::unique_ptr<Node>> Start(const Options& options, const Deps& deps);

  // Closes every link. No callback runs afterwards. Posted work that has not run is dropped.
  ~Node();

  // --- Any thread --------------------------------------------------------------------------
  // Never null.
  std::shared_ptr<const ClusterView> view() const;
  // For a ViewReader: the cheap way to look at every request.
  const ViewPublisher& views() const;
  // The token of a slot that this member of a group owns at this moment: see Grant. It takes no
  // lock, and reads the loop's clock.
  std::optional<uint64_t> TokenFor(SlotId slot) const;
  std::optional<uint64_t> TokenFor(std::string_view key) const { return TokenFor(SlotForKey(key)); }
  // Guards, owners, members and the configuration, from JoinGroup on. The handle may outlive the
  // node. It reads the loop's clock, so do not destroy the loop while another thread is in a call.
  GroupHandle group() const;

  // --- Groups: docs/groups.md --------------------------------------------------------------
  // Has this node join a group, whose members share slots and hold no data. The host owes the node
  // no reports, and hears of troubles by Observer::OnWarning. Leave() releases the slots and the
  // vote, and commands that change slots or roles are refused. Base each Reconfigure on options().
  // The node takes a new id when it gives its group up for another.
  // InvalidArgument: a field is out of range. FailedPrecondition: the node was not
  // started with Options::ForGroup(), cannot keep a record, or has joined already.
  absl::Status JoinGroup(Ownership ownership);
  // Replaces the group's configuration, if it has `if_version`; before the first change that is 0.
  // After OK, `done` is called once, unless it is null or the node is destroyed: with the new
  // version, or Aborted if the version was another. After DeadlineExceeded (four node timeouts) and
  // Unknown, the change may take effect or not. InvalidArgument, ResourceExhausted: the limits of
  // Ownership. FailedPrecondition: before JoinGroup, or after the node's departure.
  absl::Status SetConfig(std::string value, std::optional<uint64_t> if_version,
                         absl::AnyInvocable<void(absl::StatusOr<uint64_t>)> done);
  // Has the group share the load, and no longer the number of slots. Call it every few seconds with
  // a rate that is averaged over at least that long. Slots that it omits have no load, and those
  // of other members are ignored. InvalidArgument: see SlotLoad. FailedPrecondition: before
  // JoinGroup.
  absl::Status ReportLoad(std::span<const SlotLoad> loads);

  // --- What the host owes the node ---------------------------------------------------------
  // On every change of the replication link and often while data flows (a few times a second).
  // When the link breaks, report it at once, without linked_to: elections wait for it.
  void ReportReplication(const ReplicationStatus& status);
  // The data plane is alive. Begin to call it and go on at least every node_timeout/4, from the
  // data plane's own turn of work, or the node falls silent (Options::host_stall_timeout).
  void ReportHostAlive();
  // A call of the host has held the loop for `held`. Call this every 100 ms meanwhile, from any
  // thread, provided that nothing else uses the node and its transport until it returns. In a
  // cluster with a record, the peers then do not take the node for failed. Calls no observer.
  void ReportBusy(absl::Duration held);
  // Whether this node holds the data of the slots that it owns. Report it right after Start, before
  // the loop runs: a node that starts with slots and gets no report by then takes that for `false`.
  // Report `true` only if all of the data is there. If an old copy is left, a snapshot for example,
  // first report its progress as synced (ReportReplication), and then `false`.
  //
  // After `false` the node does not serve while a replica has more data than is here, and asks the
  // replicas to replace it (DataGuardChanged). What the winner lacks is lost. So a replica whose
  // data is older than Options::ReplicaValidity stands only if an older copy was reported here,
  // which would be served otherwise. If no data is here and all replicas are too old, nobody serves
  // until an operator decides: FailoverMode::kForce at a replica, or OverruleDataGuard here.
  //
  // If the node serves all the same, what is here is the data from then on. The first write begins
  // a new history, named by the config epoch that the view then shows. So an old copy that turns up
  // later does not look fresher than the writes to come.
  //
  // Report `true` when the data is complete again: after it was copied from the new primary.
  void ReportDataPresent(bool present);
  // This primary cannot commit writes, for example because its disk hangs. The node gives up its
  // lease at once, and asks `successors`, which are replicas of it, to stand for election. Unlike
  // HandOver this needs neither the disk of this node nor a replica that catches up: no safe write
  // is lost, but others may be. If all successors are suspected here, the node falls silent
  // instead, so that the voters find it failed. Call it again to name other successors.
  //
  // With safe writes, if a later primary steps down within 16 node timeouts, this node lets the
  // other replicas stand first, whatever their priority. It waits for about one ping interval,
  // unless it has more data than that primary.
  //
  // The view shows data_missing() until this node is a replica, CancelStepDown is called, or an
  // operator calls OverruleDataGuard. No effect on a node without slots, or with redis_peers.
  void StepDown(const std::vector<NodeId>& successors);
  // This primary can go on after all. It serves again when a majority of the voters has confirmed
  // it, and with safe writes it stands for its own place anew.
  void CancelStepDown();
  // The host has sent every key of these slots to the target of the move, and has deleted the keys
  // here after the target acknowledged them. `number`: that of the SlotTransferDue which named the
  // slots; a part of them will do. No effect if that transfer is void by now.
  void ReportSlotsTransferred(uint64_t number, const SlotSet& slots);

  // --- Commands ----------------------------------------------------------------------------
  // A command that does not return OK has changed nothing. Each of them returns Unavailable if the
  // node has halted because a save failed (see Halted). Effects follow the call: see AfterEffects.
  //
  // In a cluster with a record, commands that change slots, roles or members are requests to the
  // voters. OK then says that the request is on its way, and a RecordEvent tells of a refusal.
  // ResourceExhausted: 1024 requests are waiting. A member of a group and a node of a service
  // refuse the commands that change slots or roles, with FailedPrecondition.
  //
  // Begins a new cluster or group with the other new nodes to which the seeds lead: see
  // options.h. Call it at one node, for a first start, and never from code that runs at each
  // start. `order.without` has bus addresses. After OK the node tries for three handshake timeouts,
  // and view()->record() shows the result.
  // Unavailable: an address has not answered as a new node, or too few nodes have met; the message
  // says which, and a later call may succeed. AlreadyExists: this node knows a cluster.
  // FailedPrecondition: the node has no seeds, has an arbiter, or keeps the data of an earlier
  // cluster. InvalidArgument: `order` is out of range.
  absl::Status Bootstrap(const BootstrapOrder& order = {});
  // Introduces this node to the node at `bus`. Gossip then introduces both to all others. Ends in
  // the event NodeAdded or MeetFailed. While nobody listens at the address, this node dials it
  // again for Options::HandshakeTimeout(). InvalidArgument: no usable address. ResourceExhausted:
  // max_nodes. Spec: "Node handshake".
  //
  // Two clusters do not merge, because one of them would lose its data. If both nodes know owners
  // of the same slots, and know no common shard, the events are PeerRefused and MeetFailed.
  absl::Status Meet(const Endpoint& bus);
  // Makes this node the owner of slots that have none. AlreadyExists: a slot has an owner.
  // FailedPrecondition: this node is a replica or a witness.
  absl::Status AddSlots(const SlotSet& slots);
  // Takes slots from their owners, in the view of this node only. With a record, this node's own
  // slots lose their owner everywhere, and others stay until AddSlots takes them. NotFound: a slot
  // has no owner.
  absl::Status RemoveSlots(const SlotSet& slots);
  // Makes this node the owner of slots, whoever owned them before. Their data is here already. This
  // node gets a config epoch above all known ones, so that everybody believes it.
  // With a record, slots that their owner does not export to this shard taint this shard.
  // FailedPrecondition: this node is a replica or a witness.
  absl::Status CompleteImport(const SlotSet& slots);
  // As CompleteImport, but with a record only for slots that their owner still exports to this
  // shard (BeginExport), or that have no owner. Other slots stay where they are, without an event.
  absl::Status FinishImport(const SlotSet& slots);
  // Makes this node a replica of `primary`. The host checks first that it holds no data of its own.
  // OK without effect if this node follows that primary already.
  //
  // With safe writes a replica of another shard first asks its present primary to do without its
  // copy, so RoleChanged comes a moment later. If Options::min_copies would not be left, it stays
  // until there are more copies. NotFound: unknown node.
  // InvalidArgument: `primary` is this node. FailedPrecondition: `primary` is a replica, either
  // node is a witness, or this node owns slots.
  absl::Status Replicate(const NodeId& primary);
  // Removes a node from the cluster. For Options::forget_ban this node refuses to learn of it again
  // from others; Meet lifts that. Peers hear of the removal and do the same, but for the replicas
  // of the removed node. OK if the node was removed before: the time begins anew. NotFound: unknown
  // node. InvalidArgument: this node. FailedPrecondition: the primary of this node.
  absl::Status Forget(const NodeId& node);
  // Makes this node forget all others, and its slots. If it was a replica, the host drops its data.
  // A primary with safe writes begins another shard: it gives up the writes with the slots.
  absl::Status Reset(ResetMode mode);
  // Sets the config epoch of a node that is alone. FailedPrecondition: other nodes are known, or
  // the epoch is not zero any more. InvalidArgument: the epoch is more than 2^32 above the current
  // one, and peers would take long to follow.
  absl::Status SetConfigEpoch(Epoch epoch);
  // Raises the config epoch of this node above all others, without asking anybody. False, and
  // nothing happens, if it is above all others already, or if the cluster keeps a record.
  bool BumpEpoch();

  // --- Slots between two shards. Spec: "Cluster live reconfiguration" -----------------------
  // Each of these returns FailedPrecondition if this node is a replica. Those that name another
  // node return NotFound if that node is unknown, InvalidArgument if it is this node, and
  // FailedPrecondition if it is a replica.
  //
  // Moves slots to another shard while both serve them. The library opens a few slots at a time at
  // both ends, asks the host to send their keys (SlotTransferDue), and then makes the target the
  // owner. The events SlotMoveProgress and SlotMoveEnded tell how far the move has come. The move
  // goes on after a restart, and when a replica replaces either end. More slots for the same target
  // can be added at any time.
  // FailedPrecondition: this node does not own a slot, or moves it to somebody else, or another
  // move with another target is under way.
  absl::Status MoveSlots(const SlotSet& slots, const NodeId& to);
  // Ends the move under way. Slots that are open already are moved to the end, because their keys
  // may be on both sides. FailedPrecondition: no move is under way.
  absl::Status CancelMove();

  // The steps of a move, for tools that take them one by one, as redis-cli does. Open the slots at
  // the target (BeginImport), then at the source (BeginExport); send the keys; then call BindSlots
  // at the target, and after that at the source.
  //
  // FailedPrecondition: this node does not own a slot.
  absl::Status BeginExport(const SlotSet& slots, const NodeId& to);
  // FailedPrecondition: this node owns a slot.
  absl::Status BeginImport(const SlotSet& slots, const NodeId& from);
  // Closes open slots. Their owner stays, and their keys stay where they are.
  absl::Status EndMigration(const SlotSet& slots);
  // Makes `owner` the owner of the slots.
  // - If `owner` is this node: as CompleteImport.
  // - If this node owns the slots: it gives them away. The host checks first that no key of them is
  //   left. A primary that gives its last slot away becomes a replica of `owner`, if
  //   Options::allow_replica_migration is set.
  // - Otherwise the view of this node changes, unless that contradicts what their owner says.
  absl::Status BindSlots(const SlotSet& slots, const NodeId& owner);

  // --- Planned changes of a primary. Spec: "Manual failover" --------------------------------
  // Makes this replica the primary of its shard. Ends in the event RoleChanged, or, after
  // Options::manual_failover_timeout, in FailoverProgress with kTimedOut.
  // FailedPrecondition: this node is a primary, or has stopped or left. NotFound: its primary is
  // not known. Unavailable, for kCatchUp only: its primary has failed, or is not connected.
  absl::Status Failover(FailoverMode mode);
  // Gives the slots of this primary to its freshest replica. Writes pause meanwhile, until the
  // replica has all of the data. Ends in the event Departed. FailedPrecondition: this node owns no
  // slots, or is of a group or a service.
  absl::Status HandOver(absl::Duration at_most);
  // Hands over as above if this node owns slots, and then falls silent, whether that succeeded or
  // not. Destroy the Node when Departed comes. The node remains a member, and may be started again.
  absl::Status Stop(absl::Duration at_most);
  // Hands over as above if this node owns slots. Then all others forget this node for good. If the
  // handover fails, this node stays. FailedPrecondition: no replica could take the slots.
  // With safe writes this node also stays, without slots, if its copy or its knowledge as a former
  // voter is still needed after `at_most`. The event Departed says so.
  absl::Status Leave(absl::Duration at_most);

  // Lets this node serve although its data is missing; see ReportDataPresent. Also lets it vote
  // without what lost voters knew. Both can lose safe writes, and CopySet::tainted says so.
  // With a record and no majority, after a takeover or a Forget that still waits: as Recover, but
  // shards without any copy keep their slots. FailedPrecondition: this node is not held back.
  absl::Status OverruleDataGuard();
  // Says what Recover would give up, by what this node reaches now. Changes nothing.
  // FailedPrecondition: this node is no member of a cluster with a record, or of a group.
  absl::StatusOr<RecoveryPlan> PlanRecovery();
  // Gets the cluster going again when a majority of the voters, or all in-sync copies of a shard,
  // are gone for good. Call it at one node. What `plan` names may be lost, and CopySet::tainted
  // says so. FailedPrecondition: as above, or the plan is empty, or PlanRecovery would return
  // another plan by now. Unavailable: a survivor is still opening its data, or this node has yet to
  // hear all members. An empty plan asks them too; PlanRecovery is an estimate until then.
  absl::Status Recover(const RecoveryPlan& plan);
  // Changes options at run time: all but the cluster's name, the seed, redis_peers, and the
  // limits of nodes, frames and queues. Peers hear of another address in the next messages, and
  // dial that address. The bus goes on listening where it did. InvalidArgument: see
  // Options::Validate, or an option differs that cannot change. FailedPrecondition: a bare node
  // that owns slots, or is a replica, cannot become a witness.
  absl::Status Reconfigure(const Options& options);

  // Calls `then` from the event loop when everything that was asked of this node so far has taken
  // effect: it is saved, view() shows it, and events have told of it. Answer your own operator
  // then. A request to the voters is awaited while a majority of them is within reach. `then` is
  // not called if the node halts or is destroyed before.
  void AfterEffects(absl::AnyInvocable<void()> then);
  // Saves the state durably although it has not changed: for a state file that was deleted. Calls
  // `done` from the event loop with the store's answer; never if the node halts or is destroyed
  // before.
  void SaveState(absl::AnyInvocable<void(absl::Status)> done);

  // --- For tests of the cluster around this node ---------------------------------------------
  // Replaces what was injected before.
  void InjectFaults(const FaultInjection& faults);
  const FaultInjection& injected_faults() const;
  // Closes links with a peer, which are dialled anew as always. NotFound: unknown node.
  absl::Status KillLinks(const NodeId& peer, LinksWith which);

  // --- For operators -----------------------------------------------------------------------
  CoreStatus Status() const;
  // Much cheaper than Status: what it costs does not grow with what was counted.
  Metrics Measure() const;
  const Options& options() const;

 private:
  friend struct NodeInternals;
  class Impl;
  explicit Node(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_NODE_H_
