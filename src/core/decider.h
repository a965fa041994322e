// The seam for "who decides".
//
// Elections, leases, in-sync sets, slot claims and forgetting lie behind it. Links, gossip, failure
// detection, views and saving lie before it.

#ifndef CLUSTERKIT_CORE_DECIDER_H_
#define CLUSTERKIT_CORE_DECIDER_H_

#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "clusterkit/message.h"
#include "clusterkit/metrics.h"
#include "clusterkit/persistent_state.h"
#include "core/command.h"
#include "core/links.h"

namespace clusterkit {

class Decider {
 public:
  struct Questions {
    bool all_voters = false;          // Each voter has to answer a ping soon.
    std::vector<NodeId> others = {};  // These nodes are asked whenever voters are.
  };

  virtual ~Decider() = default;

  // --- What peers say --------------------------------------------------------------------------
  // False: the message is dropped, and does not count as a sign of life.
  virtual bool Hears(const Header& header) = 0;
  // Comes before the body. `current`: the sender has said nothing later on its other link.
  virtual void OnHeader(Link& link, const Message& message, bool current) = 0;
  // A peer has answered the ping that was sent at `sent`.
  virtual void OnPong(const Header& header, const Heartbeat& pong, Instant sent) = 0;
  // Any body but failure reports. A ping has been answered by then.
  virtual void OnBody(Link& link, const Message& message) = 0;

  // --- What happens here -----------------------------------------------------------------------
  // An error means that nothing has changed.
  virtual absl::Status Execute(const Command& command) = 0;
  virtual void OnLinked(const NodeId& peer) = 0;
  virtual void OnNodeAdded(const NodeId& node) = 0;
  virtual void OnNodeRemoved(const NodeId& node) = 0;
  virtual void OnNewRole() = 0;
  virtual void OnReplicationReported() = 0;
  virtual void OnSaved() = 0;
  virtual void OnCron() = 0;
  // Draws the consequences of an input, after the health of the nodes was evaluated.
  virtual void Decide() = 0;
  // Until when the voters let this primary serve. Empty: they do not.
  virtual std::optional<Instant> LeaseEnd() = 0;

  // --- What this node says ---------------------------------------------------------------------
  // Adds to the header of all messages.
  virtual void Describe(Header& header) = 0;
  virtual std::vector<Voter> CountedVoters() = 0;
  // Changes with each vote and each accepted in-sync set, which Outbox then makes durable.
  virtual uint64_t Promises() const = 0;
  virtual bool HasOpenVote() const = 0;
  // Adds to a heartbeat for `peer`. `asked`: the ping that it answers. `durable`: it waits for the
  // save.
  virtual void Complete(Heartbeat& heartbeat, const NodeId& peer, const Heartbeat* asked,
                        bool durable) = 0;
  virtual Questions WhomToHear() const = 0;

  // --- Questions -------------------------------------------------------------------------------
  // A node of this shard that has failed stays so while an election may still replace it.
  virtual bool ElectionIsOpen(const ShardId& shard) const = 0;
  // A majority of the voters has lately confirmed this node, and this node may use its own vote.
  virtual bool Confirmed() = 0;
  // The in-sync set of this node's shard that some voters may go by.
  virtual const CopySet& AcceptedSet() const = 0;
  // The passing of time brings nothing forward.
  virtual bool AtRest() const = 0;
  virtual Instant NextDeadline() const = 0;
  virtual void Save(PersistentState& state) const = 0;
  virtual void Measure(Metrics::Gauges& gauges) const = 0;
  // Ends the process if what is remembered contradicts the table.
  virtual void CheckThoroughly(absl::FunctionRef<bool(const NodeId&)> known) = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CORE_DECIDER_H_
