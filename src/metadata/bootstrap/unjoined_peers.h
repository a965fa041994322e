// UnjoinedPeers knows the peers that have seeds and no cluster, and whether they can found one.

#ifndef CLUSTERKIT_METADATA_BOOTSTRAP_UNJOINED_PEERS_H_
#define CLUSTERKIT_METADATA_BOOTSTRAP_UNJOINED_PEERS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "membership/part.h"
#include "metadata/bootstrap/carry_over.h"
#include "metadata/bootstrap/first_version.h"
#include "metadata/bootstrap/seed_book.h"
#include "metadata/control_message.h"

namespace clusterkit::metadata {

// Each seeker names the least id among itself and the seekers that it reaches as its proposer, and
// links to a lesser one that a peer names. So no seeker needs links to all others. A seeker is
// ready when it has listened in vain for a cluster.
//
// Readiness begins nothing, because silence may hide a cluster. The roll call of each founder must
// be complete: each address of its seeds has answered as a new node. And one founder must have an
// operator's order, or bootstrap automatically. Only the operator can excuse silent addresses.
class UnjoinedPeers : private Part {
 public:
  struct Plan {
    std::vector<Founder> founders;  // This node comes first.
    Charter charter;                // Without the cluster id.
  };

  UnjoinedPeers(const Parts& parts, std::optional<CarryOver> carry_over);

  // Returns false for a message that a later one has overtaken.
  bool OnMessage(const NodeId& from, const ControlMessage& message);
  void Untrack(const NodeId& peer) { peers_.erase(peer); }
  // Has this node dial another, unless it knows that node.
  void LinkTo(const NodeId& node, const Endpoint& bus);
  // Brings own() up to date. Returns whether it has changed. REQUIRES: the node has seeds.
  bool Review();
  // See Node::Bootstrap. REQUIRES: the node has seeds.
  absl::Status TakeOrder(const BootstrapOrder& order);

  const Seeking& own() const { return own_; }
  const std::optional<CarryOver>& carry_over() const { return carry_over_; }
  // Whether this node is ready to found with that proposer, or was a moment ago. Founders that seal
  // are no seekers any more, which leaves the last ones with too few peers.
  bool Backs(const NodeId& proposer) const;
  bool IsUnknownTo(const NodeId& peer) const;  // By that peer's last message.
  bool HasSealed(const NodeId& peer, uint64_t cluster) const;
  // Empty: this node is not to propose a bootstrap now.
  std::optional<Plan> PlanBootstrap(const Ballot& own_ballot) const;
  Plan PlanAlone() const { return PlanWith({}); }
  // For an operator. REQUIRES: the node has seeds.
  std::string WhyNoBootstrap() const;

 private:
  struct Peer {
    uint64_t incarnation = 0, serial = 0;
    std::optional<Seeking> seeking = {};
    std::optional<TokenClock> clock = {};
    Ballot ballot = {};
    uint64_t cluster = 0;  // That the peer has sealed, or has metadata of.
    bool has_metadata = false, knows_this_node = false;
  };

  bool IsReached(const NodeId& peer) const;
  bool IsUnjoined(const NodeId& peer) const;
  std::string FindObjection();
  Seeking::Stance TakeStance(const NodeId& proposer);
  // For an operator. Empty: all have answered, and they are enough.
  std::string WhyIncomplete(const SeedBook::RollCall& roll) const;
  std::string BootstrapCommand() const;
  std::vector<NodeId> Reached() const;  // The seekers.
  std::vector<NodeId> Followers() const;
  // Empty: these followers and this node may found a cluster.
  std::string WhyNotWith(const std::vector<NodeId>& followers) const;
  Plan PlanWith(const std::vector<NodeId>& followers) const;

  const Parts& parts_;
  const std::optional<CarryOver> carry_over_;
  absl::btree_map<NodeId, Peer> peers_;
  Seeking own_;
  SeedBook::RollCall roll_;  // Whether or not this node is ready.
  std::string objection_;    // Empty: this node is ready, or only listens.
  std::optional<Instant> listens_since_;
  BootstrapOrder order_;
  Instant order_lapses_ = Instant::InfinitePast();
  absl::btree_map<NodeId, Instant> backed_;  // When this node was last ready for each proposer.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_BOOTSTRAP_UNJOINED_PEERS_H_
