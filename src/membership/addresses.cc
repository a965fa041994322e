#include "membership/addresses.h"

#include <tuple>

#include "clusterkit/failure_detector.h"
#include "membership/connections.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"

namespace clusterkit {

Addresses::Addresses(const Parts& parts)
    : Part(parts),
      detector_(parts.detector),
      connections_(parts.connections),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      leads_(options_) {}

void Addresses::OnHeader(const Link& link, const Header& header) {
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
  outbox_.SaveLater();
  Set(header.sender, bus, client, AddressChanged::Cause::kSaidSo);
  if (!moved) return;
  // A pending dial ends too: the old address may never answer, and a peer gets one dial at a time.
  if (!link.outbound) connections_.CloseOutbound(header.sender);
  detector_.OnLinkUp(header.sender);
  connections_.WantDial(header.sender, /*at_once=*/true);
}

void Addresses::Set(const NodeId& id, const Endpoint& bus, const Endpoint& client,
                    AddressChanged::Cause cause) {
  const KnownNode& known = *table_.Find(id);
  if (known.bus == bus && known.client == client) return;
  // Learning the first full address of a peer does not count as a change.
  const bool tell =
      id == table_.self_id() || (!known.client.host.empty() && known.client.port != 0);
  KnownNode& node = table_.Edit(id);
  node.bus = bus;
  node.client = client;
  if (tell) Emit(AddressChanged{cause, id, bus, client});
}

void Addresses::OnFoundAt(const NodeId& peer, const Endpoint& bus) {
  const KnownNode& node = *table_.Find(peer);
  Endpoint client = node.client;
  if (client.host == node.bus.host) client.host = bus.host;  // The peer will tell the port.
  Set(peer, bus, client, AddressChanged::Cause::kFound);
  outbox_.SaveLater();
  leads_.Drop(peer);
}

void Addresses::OnMoved(const NodeId& from, const GossipEntry& entry) {
  const bool narrower = ScopeOf(entry.bus.host) < ScopeOf(table_.Find(entry.id)->bus.host);
  if (IsLocalTo(from, entry) && narrower) return;
  Set(entry.id, entry.bus, entry.client, AddressChanged::Cause::kGossip);
  connections_.CloseOutbound(entry.id);
  detector_.OnLinkUp(entry.id);  // Refusals at the old address say nothing about the new one.
  connections_.WantDial(entry.id, /*at_once=*/true);
  outbox_.SaveLater();
}

void Addresses::OnIntroduced(const NodeId& from, const GossipEntry& entry) {
  if (IsLocalTo(from, entry)) leads_.Add(entry.id, table_.Find(from)->bus.host, now_);
}

void Addresses::FollowLeads() {
  for (const AddressLeads::Lead& lead : leads_.TakeDue(now_)) {
    const Endpoint& known = table_.Find(lead.peer)->bus;
    const bool wider = ScopeOf(lead.host) > ScopeOf(known.host);
    if (lead.host == known.host || (!wider && AnsweredSince(lead.peer, lead.since))) {
      leads_.Drop(lead.peer);
      continue;
    }
    const Endpoint bus{lead.host, known.port};
    connections_.Dial(bus, std::nullopt, lead.peer).lead_to = lead.peer;
  }
}

// Only links that are up count, so that a host from before a move or a restart is dropped.
void Addresses::LearnOwnHost() {
  if (!options_.bus.host.empty() && !options_.client.host.empty()) return;
  const std::string& shown = self().bus.host;
  // A host that a peer has dialled is proven, but a host that a peer sees may be a gateway's.
  const auto merit = [&shown](const Link& link) {
    return std::make_tuple(ScopeOf(link.own_host), !link.outbound, link.own_host == shown);
  };
  const Link* best = nullptr;
  connections_.links().ForEachReady([&](const Link& link) {
    if (!link.own_host.empty() && (best == nullptr || merit(link) > merit(*best))) best = &link;
  });
  if (best == nullptr) return;
  Endpoint bus = self().bus;
  Endpoint client = self().client;
  if (options_.bus.host.empty()) bus.host = best->own_host;
  if (options_.client.host.empty()) client.host = bus.host;
  if (bus == self().bus && client == self().client) return;
  Set(table_.self_id(), bus, client, AddressChanged::Cause::kLearned);
  outbox_.SaveLater();
}

bool Addresses::AnsweredSince(const NodeId& peer, Instant since) {
  const Link* outbound = connections_.Outbound(peer);
  if (outbound == nullptr) return false;
  return outbound->since >= since || detector_.LastPong(peer) >= since;
}

void Addresses::LookForBetterHost(const Link& link, const std::string& known_host) {
  const NodeId& peer = *link.peer;
  if (table_.Find(peer)->far) return;  // The voters find it, and tell.
  if (link.remote_host != known_host && !AnsweredSince(peer, link.since)) {
    if (leads_.Add(peer, link.remote_host, now_) && !HostIsStalled()) heartbeats_.Ping(peer);
    return;
  }
  // Redirects name the peer's host, so a peer on this machine needs a host that others can reach.
  const std::string& own_host = self().bus.host;
  if (!own_host.empty() && ScopeOf(known_host) < ScopeOf(own_host)) {
    leads_.Add(peer, own_host, now_);
  }
}

// A loopback address that comes from another machine means a node on that machine.
bool Addresses::IsLocalTo(const NodeId& teller, const GossipEntry& entry) const {
  const KnownNode* node = table_.Find(teller);
  return node != nullptr && ScopeOf(entry.bus.host) < ScopeOf(node->bus.host);
}

}  // namespace clusterkit
