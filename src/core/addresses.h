// Addresses tracks the addresses of this node and its peers.

#ifndef CLUSTERKIT_CORE_ADDRESSES_H_
#define CLUSTERKIT_CORE_ADDRESSES_H_

#include <string>

#include "core/address_leads.h"
#include "core/links.h"
#include "core/part.h"

namespace clusterkit {

// A node announces only configured hosts. Otherwise a peer's address is where the peer answers, and
// a node shows as its own host the host under which its peers know it.
class Addresses : private Part {
 public:
  explicit Addresses(const Platform& platform);

  void OnHeader(const Link& link, const Header& header);
  void Set(const NodeId& id, const Endpoint& bus, const Endpoint& client,
           AddressChanged::Cause cause);
  void OnFoundAt(const NodeId& peer, const Endpoint& bus);
  // `from` says that a node which has failed here lives elsewhere.
  void OnMoved(const NodeId& from, const GossipEntry& entry);
  // `from` has told of a new node.
  void OnIntroduced(const NodeId& from, const GossipEntry& entry);
  void Untrack(const NodeId& node) { leads_.Drop(node); }
  void FollowLeads();
  void LearnOwnHost();
  const AddressLeads& leads() const { return leads_; }

 private:
  bool AnsweredSince(const NodeId& peer, Instant since);
  void LookForBetterHost(const Link& link, const std::string& known_host);
  bool IsLocalTo(const NodeId& teller, const GossipEntry& entry) const;

  FailureDetector& detector_;
  Connections& connections_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  AddressLeads leads_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CORE_ADDRESSES_H_
