// Peers adds and removes nodes, and tells every part that keeps state about a node.

#ifndef CLUSTERKIT_MEMBERSHIP_PEERS_H_
#define CLUSTERKIT_MEMBERSHIP_PEERS_H_

#include <memory>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "membership/part.h"

namespace clusterkit {

class Peers : private Part {
 public:
  explicit Peers(const Parts& parts);

  absl::Status Meet(const Endpoint& bus);
  void Add(KnownNode node, NodeAdded::By by);
  void Remove(const NodeId& id, std::optional<NodeId> told_by);
  // A far peer is neither dialled, pinged nor judged, but its own links are answered. A near one is
  // shown without a link until it has one. REQUIRES: a known peer.
  void SetFar(const NodeId& id, bool far);
  void MergeGossip(const NodeId& from, const std::vector<GossipEntry>& entries);
  // Ends all invitations and links.
  void Disconnect();
  void RemoveAll();

 private:
  FailureDetector& detector_;
  GossipEngine& gossip_;
  Membership& membership_;
  Connections& connections_;
  Outbox& outbox_;
  Addresses& addresses_;
  HealthMonitor& health_;
  const std::unique_ptr<Protocol>& protocol_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_PEERS_H_
