// Whom to ping, what to tell about third nodes, and what to take from what others tell.

#ifndef CLUSTERKIT_GOSSIP_ENGINE_H_
#define CLUSTERKIT_GOSSIP_ENGINE_H_

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/random.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

struct GossipMerge {
  std::vector<GossipEntry> unknown;            // Nodes to get to know.
  std::vector<GossipEntry> moved;              // Failed here, alive elsewhere at another address.
  std::vector<SuspicionReport::Item> reports;  // The sender's opinion, if it is a voter.
};

// Thread-compatible. Spec: "Heartbeat and gossip messages", "Heartbeat packet content".
class GossipEngine {
 public:
  explicit GossipEngine(const Options& options) : options_(&options) {}  // Outlives this.
  GossipEngine(GossipEngine&&) = default;
  GossipEngine& operator=(GossipEngine&&) = default;

  void Track(const NodeId& peer, Instant now);
  void Untrack(const NodeId& peer);
  void OnPingSent(const NodeId& peer, Instant now);
  void OnPong(const NodeId& peer, Instant now);
  // The link to the peer is gone, and with it the ping that was on its way.
  void OnLinkDown(const NodeId& peer);

  // Linked peers that should get a PING now: once a second the one of five random peers that
  // answered longest ago, and everybody who has not answered for PingInterval(). An answer
  // learned by gossip postpones a ping. Among up to 16 voters it does not: each of them needs the
  // answers of all the others.
  std::vector<NodeId> PickPingTargets(const ClusterView& view, Instant now, Rng& rng);
  // The same without the random peer.
  std::vector<NodeId> PickDuePings(const ClusterView& view, Instant now);
  // Whether to ping this peer together with an answer to its own ping. So two voters wake each
  // other half as often.
  bool PingsBack(const ClusterView& view, const NodeId& peer, Instant now);
  // Whose answers are to renew a lease: all voters, if there are up to 16. Of more the majority
  // that has answered last is enough, so that the cost of a lease grows with half of the voters.
  std::vector<NodeId> PickVoters(const ClusterView& view) const;

  // A tenth of the known nodes, at least three, plus everybody in PFAIL, at most
  // Options::max_gossip_entries; never the receiver or ourselves. When all nodes are well and have
  // been known for node_timeout, gossip is about those that answered last, which saves pings: a
  // twentieth of the nodes for a voter, and a fifth for others.
  std::vector<GossipEntry> BuildGossip(const ClusterView& view, const NodeId& to, Instant now,
                                       Rng& rng);
  GossipMerge Merge(const ClusterView& view, const NodeId& from,
                    const std::vector<GossipEntry>& entries, Instant now);
  size_t tracked() const { return peers_.size(); }
  // Nothing is remembered of other nodes than the known ones.
  bool RemembersOnly(absl::FunctionRef<bool(const NodeId&)> known) const;

 private:
  struct Peer {
    NodeId id;
    Instant answered;               // Last PONG we know of, our own or by gossip.
    Instant answered_us;            // Last PONG to us.
    std::optional<Instant> pinged;  // Not answered yet.
    Instant listed;                 // Its entry in `agenda_`.
  };

  // Whom gossip can be about. Every heartbeat chooses from these nodes, while they rarely change.
  struct Roster {
    std::optional<ClusterView> view;              // Keeps the nodes alive.
    std::vector<const NodeView*> suspects, well;  // In PFAIL, or not. Ascending.
    size_t not_online = 0;                        // Of all nodes.
  };

  std::vector<Peer>::iterator Position(const NodeId& id);  // Where it is, or belongs.
  Peer* Find(const NodeId& id);                            // Null if not tracked.
  // This node is a voter like the peer, and needs an answer of its own.
  static bool NeedsOwnAnswer(const ClusterView& view, const NodeId& peer);
  // Its next ping is due one PingInterval() after this moment.
  static Instant QuietSince(const ClusterView& view, const Peer& peer);
  void List(Peer& peer, Instant at);
  // `idle` gets the linked peers of this call's window that need no ping. It may be null.
  std::vector<NodeId> PickDue(const ClusterView& view, Instant now, std::vector<const Peer*>* idle);
  const Roster& RosterOf(const ClusterView& view);

  const Options* options_;
  std::vector<Peer> peers_;  // Ascending by id.
  // Each peer once, mostly at or before its QuietSince(), so that a call need not visit them all.
  absl::btree_set<std::pair<Instant, NodeId>> agenda_;
  size_t next_window_ = 0, next_told_ = 0;  // Where in `peers_`, and in Roster::well, to go on.
  Roster roster_;
  Instant next_random_ping_ = Instant::InfinitePast();
  Instant newest_ = Instant::InfinitePast();  // When a node was tracked last.
  size_t turns_ = 0;                          // Heartbeats without news so far.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GOSSIP_ENGINE_H_
