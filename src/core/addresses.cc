// Where nodes are. A node announces only hosts that were configured. Of any other node the address
// is the one at which it answers; and that node shows the host under which its peers know it.

#include <string>
#include <tuple>

#include "core/impl.h"

namespace clusterkit {

void NodeCore::Impl::ApplyAddress(const Link& link, const Header& header) {
  const KnownNode& known = *table_.Find(header.sender);
  Endpoint bus = header.bus;
  Endpoint client = header.client;
  if (bus.host.empty()) {
    bus.host = link.outbound || known.bus.host.empty() ? link.remote_host : known.bus.host;
    LookForBetterHost(link, bus.host);
  }
  if (client.host.empty()) client.host = bus.host;
  const bool same_traits =
      known.no_failover == header.no_failover && known.replica_priority == header.replica_priority;
  if (known.bus == bus && known.client == client && same_traits) return;
  const bool moved = known.bus != bus;
  KnownNode& node = table_.Edit(header.sender);
  node.no_failover = header.no_failover;
  node.replica_priority = header.replica_priority;
  saves_.Want(/*sync=*/false);
  SetAddress(header.sender, bus, client, AddressChanged::Cause::kSaidSo);
  if (!moved) return;
  const Link* outbound = links_.Outbound(header.sender);
  if (outbound != nullptr && outbound->id != link.id) CloseLink(outbound->id);
  detector_.OnLinkUp(header.sender);
  links_.WantDial(header.sender, now_, /*at_once=*/true);
}

void NodeCore::Impl::SetAddress(const NodeId& id, const Endpoint& bus, const Endpoint& client,
                                AddressChanged::Cause cause) {
  const KnownNode& known = *table_.Find(id);
  if (known.bus == bus && known.client == client) return;
  // The first full address of a peer is no change.
  const bool tell =
      id == table_.self_id() || (!known.client.host.empty() && known.client.port != 0);
  KnownNode& node = table_.Edit(id);
  node.bus = bus;
  node.client = client;
  if (tell) Emit(AddressChanged{cause, id, bus, client});
}

void NodeCore::Impl::OnFoundAt(const NodeId& peer, const Endpoint& bus) {
  const KnownNode& node = *table_.Find(peer);
  Endpoint client = node.client;
  if (client.host == node.bus.host) client.host = bus.host;  // The peer will tell the port.
  SetAddress(peer, bus, client, AddressChanged::Cause::kFound);
  saves_.Want(/*sync=*/false);
  leads_.Drop(peer);
}

// --- Peers that announce no host -----------------------------------------------------------------

bool NodeCore::Impl::AnsweredSince(const NodeId& peer, Instant since) {
  const Link* outbound = links_.Outbound(peer);
  if (outbound == nullptr) return false;
  return outbound->since >= since || detector_.LastPong(peer) >= since;
}

void NodeCore::Impl::LookForBetterHost(const Link& link, const std::string& known_host) {
  const NodeId& peer = *link.peer;
  if (link.remote_host != known_host && !AnsweredSince(peer, link.since)) {
    if (leads_.Add(peer, link.remote_host, now_) && !serving_.HostStalled(now_)) Ping(peer);
    return;
  }
  // A peer on this machine is to be known as other machines can reach it: redirects go there.
  const std::string& own_host = self().bus.host;
  if (!own_host.empty() && ScopeOf(known_host) < ScopeOf(own_host)) {
    leads_.Add(peer, own_host, now_);
  }
}

void NodeCore::Impl::FollowLeads() {
  for (const AddressLeads::Lead& lead : leads_.TakeDue(now_)) {
    const Endpoint& known = table_.Find(lead.peer)->bus;
    const bool wider = ScopeOf(lead.host) > ScopeOf(known.host);
    if (lead.host == known.host || (!wider && AnsweredSince(lead.peer, lead.since))) {
      leads_.Drop(lead.peer);
      continue;
    }
    const Endpoint bus{lead.host, known.port};
    Link& link = links_.OpenOutbound(std::nullopt, bus, now_);
    link.lead_to = lead.peer;
    ready_.dials.push_back({link.id, bus, lead.peer});
  }
}

// A loopback address that comes from another machine means a node on that machine.
bool NodeCore::Impl::IsLocalTo(const NodeId& teller, const GossipEntry& entry) const {
  const KnownNode* node = table_.Find(teller);
  return node != nullptr && ScopeOf(entry.bus.host) < ScopeOf(node->bus.host);
}

// --- This node -----------------------------------------------------------------------------------

// Goes by the links that are up, so that a host from before a move or a restart does not last.
void NodeCore::Impl::LearnOwnHost() {
  if (!options_.bus.host.empty() && !options_.client.host.empty()) return;
  const std::string& shown = self().bus.host;
  // A host that a peer has dialled is proven; one that a peer sees may be that of a gateway.
  const auto merit = [&shown](const Link& link) {
    return std::make_tuple(ScopeOf(link.own_host), !link.outbound, link.own_host == shown);
  };
  const Link* best = nullptr;
  links_.ForEachReady([&](const Link& link) {
    if (!link.own_host.empty() && (best == nullptr || merit(link) > merit(*best))) best = &link;
  });
  if (best == nullptr) return;
  Endpoint bus = self().bus;
  Endpoint client = self().client;
  if (options_.bus.host.empty()) bus.host = best->own_host;
  if (options_.client.host.empty()) client.host = bus.host;
  if (bus == self().bus && client == self().client) return;
  SetAddress(table_.self_id(), bus, client, AddressChanged::Cause::kLearned);
  saves_.Want(/*sync=*/false);
}

}  // namespace clusterkit
