// Protocol is the interface to whatever decides who owns which slots.
//
// A protocol handles elections, leases, in-sync sets, slot claims and the forgetting of nodes.
// Links, gossip, failure detection, views and saving do not depend on it. A node follows one
// protocol at a time:
//
// - GossipProtocol decides as Redis Cluster does, and is the default of a bare node.
// - MetadataProtocol decides by the cluster metadata, which Raft replicates.
// - BootstrapProtocol and SwitchProtocol lead a new node or a running cluster to its first
//   metadata.

#ifndef CLUSTERKIT_MEMBERSHIP_PROTOCOL_H_
#define CLUSTERKIT_MEMBERSHIP_PROTOCOL_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/message.h"
#include "clusterkit/metrics.h"
#include "clusterkit/options.h"
#include "clusterkit/state_store.h"
#include "membership/command.h"
#include "membership/links.h"

namespace clusterkit {

class Protocol {
 public:
  struct Questions {
    bool all_voters = false;          // Each voter has to answer a ping soon.
    std::vector<NodeId> others = {};  // These nodes are asked whenever voters are.
    // Also a voter whose ping has been open for a while: that ping may wait for the disk here.
    bool repeats = false;
  };

  virtual ~Protocol() = default;

  // --- What peers say --------------------------------------------------------------------------
  // Returns false if the message must be dropped and must not count as a sign of life.
  virtual bool Hears(Link& link, const Message& message) = 0;
  // Handles the header, before the body. `current` is false if the sender has sent a later header
  // on its other link.
  virtual void OnHeader(Link& link, const Message& message, bool current) = 0;
  // A peer has answered the ping that was sent at `sent`.
  virtual void OnPong(const Header& header, const Heartbeat& pong, Instant sent) = 0;
  // Handles any body but failure reports. The caller has already handled a ping.
  virtual void OnBody(Link& link, const Message& message) = 0;

  // Handles a heartbeat that carries a metadata::Probe, and no facts in its header.
  virtual void OnProbe(Link& /*link*/, std::string_view /*bytes*/) {}
  // A hello with a SeedGreeting has told of another cluster than this node's. `trusted`: the seeds
  // show that the peer is of this application.
  virtual void OnOtherCluster(const Link& /*link*/, const Hello& /*hello*/, bool /*trusted*/) {}

  // --- What happens here -----------------------------------------------------------------------
  // The node table has been loaded from the disk.
  virtual void OnRestart() {}
  // An error means that nothing has changed.
  virtual absl::Status Execute(const Command& command) = 0;
  virtual void OnLinked(const NodeId& peer) = 0;
  virtual void OnNodeAdded(const NodeId& node) = 0;
  virtual void OnNodeRemoved(const NodeId& node) = 0;
  virtual void OnNewRole() = 0;
  // The node has another job from now on. The former one lasts until this call returns.
  virtual void OnNewJob() {}
  virtual void OnReplicationReported() {}
  // Returns whether the save may have consequences to draw.
  virtual bool OnSaved() = 0;
  // A peer has found another process with this node's id, and this one ends.
  virtual void OnTwin() {}
  virtual bool SeeksAdmission() const { return false; }  // To a cluster with metadata.
  // Ends the leases that the protocol itself has given out.
  virtual void EndAuthority() {}
  virtual void OnCron() = 0;
  // No other part has anything to do at this tick. Returns false unless probes were all that was
  // due, and are done.
  virtual bool OnlyProbe() { return false; }
  // Draws the consequences of an input, after the health of the nodes was evaluated.
  virtual void Decide() = 0;
  // Returns the protocol that replaces this one from now on, if any.
  virtual std::unique_ptr<Protocol> TakeSuccessor() { return nullptr; }
  // Returns the end of the lease that the voters grant this primary, if they grant one.
  virtual std::optional<ServeLease::Ends> LeaseEnd() = 0;

  // --- What this node says ---------------------------------------------------------------------
  // Fills in the protocol's fields of the header that all messages carry.
  virtual void Describe(Header& header) = 0;
  // Fills in what a hello tells of the cluster.
  virtual void Greet(SeedGreeting& /*greeting*/) const {}
  virtual std::vector<Voter> CountedVoters() = 0;
  // The result changes with each vote and each accepted in-sync set, and Outbox then saves.
  virtual uint64_t Promises() const = 0;
  virtual bool HasOpenVote() const = 0;
  // Fills in the protocol's fields of a heartbeat for `peer`. `asked` is the ping being answered,
  // if any. `durable` says that the heartbeat waits for the save.
  virtual void Complete(Heartbeat& heartbeat, const NodeId& peer, const Heartbeat* asked,
                        bool durable) = 0;
  virtual Questions WhomToHear() const = 0;

  // --- Questions -------------------------------------------------------------------------------
  // Returns whether a node that is about to be added needs no link: see Peers::SetFar().
  virtual bool IsFar(const NodeId& /*node*/) const { return false; }
  virtual bool GoesByGossip() const { return false; }  // Only a bare node can.
  // Returns whether this node adds the nodes of which peers tell.
  virtual bool LearnsByGossip() const { return true; }
  virtual std::string WhyNoCluster() const { return {}; }  // See SeedPort.
  virtual absl::Status Bootstrap(const BootstrapOrder& /*order*/) {
    return absl::AlreadyExistsError("this node knows a cluster already, and needs no bootstrap");
  }
  // Returns whom to tell of a change in the health of `node`, ascending. Empty: as in a mesh.
  virtual std::vector<NodeId> WhomItConcerns(const NodeId& /*node*/) const { return {}; }
  // Returns whether an election may still replace a failed node of `shard`, which then stays FAIL.
  virtual bool ElectionIsOpen(const ShardId& shard) const = 0;
  // A majority of the voters has lately confirmed this node, and this node may use its own vote.
  virtual bool Confirmed() = 0;
  // Returns the in-sync set of this node's shard that some voters may have accepted.
  virtual const CopySet& AcceptedSet() const = 0;
  // Returns whether the protocol has nothing under way that time alone advances.
  virtual bool AtRest() const = 0;
  virtual bool AwaitsCommit() const { return false; }  // See NodeCore, as the next.
  virtual absl::StatusOr<RecoveryPlan> PlanRecovery() {
    return absl::FailedPreconditionError("this cluster keeps no record");
  }
  virtual Instant NextDeadline() const = 0;
  virtual void Save(PersistentState& state) const = 0;
  virtual void Measure(Metrics::Gauges& gauges) const = 0;
  // Ends the process if the protocol's state contradicts the node table.
  virtual void CheckThoroughly(absl::FunctionRef<bool(const NodeId&)> known) = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_PROTOCOL_H_
