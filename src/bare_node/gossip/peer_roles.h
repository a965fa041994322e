// PeerRoles applies the roles and terms that peers announce to the configuration.

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_PEER_ROLES_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_PEER_ROLES_H_

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "bare_node/own_shard.h"
#include "membership/links.h"
#include "membership/part.h"

namespace clusterkit {

class Voters;
class Claims;

// A header is applied as one fact, and in the order in which its sender produced it. So the role,
// the epoch and the slots of a message never mix with those of an older one.
class PeerRoles : private Part {
 public:
  PeerRoles(const BareParts& parts, Voters& voters, Claims& claims);

  bool AwaitsReplacement(const Header& header);
  void ApplyHeader(Link& link, const Header& header);
  // Takes the role that the last message has given this node.
  void FollowIfDue();
  void PassOnFromDead();

 private:
  void ApplyTerm(const Header& header);
  void ApplyRole(const Header& header);
  void FollowPrimary(const Header& header);
  void PrimaryBecameReplica(const Header& header);
  // Passes all slots of `owner` to its successor `successor`. They stay unclaimed until `successor`
  // claims.
  void PassOn(const NodeId& owner, const NodeId& successor);
  void FollowSuccessor(const Header& header);

  OwnShard& shard_;
  Outbox& outbox_;
  EffectRunner& effects_;
  OwnRole& role_;
  SlotTransfers& moves_;
  Voters& voters_;
  Claims& claims_;
  std::optional<Header> next_primary_;  // The header by which a peer may become the primary.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_PEER_ROLES_H_
