#include "membership/peers.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "clusterkit/failure_detector.h"
#include "clusterkit/gossip_engine.h"
#include "membership/addresses.h"
#include "membership/connections.h"
#include "membership/health_monitor.h"
#include "membership/membership.h"
#include "membership/outbox.h"
#include "membership/protocol.h"

namespace clusterkit {

Peers::Peers(const Parts& parts)
    : Part(parts),
      detector_(parts.detector),
      gossip_(parts.gossip),
      membership_(parts.membership),
      connections_(parts.connections),
      outbox_(parts.outbox),
      addresses_(parts.addresses),
      health_(parts.health),
      protocol_(parts.protocol) {}

absl::Status Peers::Meet(const Endpoint& bus) {
  if (bus.host.empty() || bus.host.size() > 255 || bus.port == 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("cannot meet '", bus.host, "' port ", bus.port, ": no usable address"));
  }
  if (membership_.Invites(bus)) return absl::OkStatus();
  CLUSTERKIT_RETURN_IF_ERROR(membership_.CheckRoomFor(bus, table_.size()));
  membership_.Invite(bus, connections_.Dial(bus, std::nullopt, std::nullopt).id, now_);
  return absl::OkStatus();
}

void Peers::Add(KnownNode node, NodeAdded::By by) {
  const NodeId id = node.id;
  const Endpoint bus = node.bus;
  const bool far = node.far = protocol_->IsFar(id);
  table_.Add(std::move(node));
  protocol_->OnNodeAdded(id);
  if (!far) {
    detector_.Track(id, now_);
    gossip_.Track(id, now_);
    connections_.WantFirstDial(id);
  }
  membership_.OnAdded(id);
  // The node may have sent its hello before it was added.
  if (const Link* link = connections_.Any(id)) table_.facts(id).incarnation = link->incarnation;

  // Gossip repeats its news, but an operator introduces a node only once.
  outbox_.Save(/*sync=*/by == NodeAdded::By::kMeet);
  Emit(NodeAdded{by, id, bus});
}

void Peers::Remove(const NodeId& id, std::optional<NodeId> told_by) {
  for (LinkId link : connections_.AllOf(id)) connections_.Close(link);
  connections_.StopDialing(id);
  addresses_.Untrack(id);
  detector_.Untrack(id);
  gossip_.Untrack(id);
  protocol_->OnNodeRemoved(id);
  membership_.Untrack(id);
  health_.Untrack(id);
  table_.Remove(id);
  outbox_.SaveLater();
  Emit(NodeRemoved{id, told_by});
}

void Peers::SetFar(const NodeId& id, bool far) {
  if (table_.Find(id)->far == far) return;
  table_.SetFar(id, far);
  // What a far peer has said is not kept up to date.
  if (table_.HasFacts(id)) {
    PeerFacts& facts = table_.facts(id);
    facts.heard = facts.failed = facts.data_missing = false;
    facts.stranger.reset();
  }
  if (!far) {
    KnownNode& node = table_.Edit(id);
    node.linked = false;
    // Another voter's suspicion would from now on count as this node's own.
    if (node.health == Health::kPfail) {
      node.health = Health::kOnline;
      Emit(HealthChanged{HealthChanged::Cause::kNotice, id, Health::kPfail, Health::kOnline, {}});
    }
    detector_.Track(id, now_);
    gossip_.Track(id, now_);
    return connections_.WantFirstDial(id);
  }
  connections_.CloseOutbound(id);
  connections_.StopDialing(id);
  addresses_.Untrack(id);
  detector_.Untrack(id);
  gossip_.Untrack(id);
  membership_.Untrack(id);
}

void Peers::MergeGossip(const NodeId& from, const std::vector<GossipEntry>& entries) {
  if (entries.empty()) return connections_.DialDue();
  GossipMerge merge = gossip_.Merge(View(), from, entries, now_);
  for (const SuspicionReport::Item& item : merge.reports) {
    detector_.OnReport(from, item.subject, item.suspected, now_);
    if (item.suspected) health_.Touch(item.subject);
  }
  for (const GossipEntry& entry : merge.moved) addresses_.OnMoved(from, entry);
  if (!protocol_->LearnsByGossip()) merge.unknown.clear();
  for (const GossipEntry& entry : merge.unknown) {
    if (membership_.Banned(entry.id, now_) || table_.size() >= options_.max_nodes) continue;
    if (table_.Find(entry.id) != nullptr) continue;  // The message names the node twice.
    KnownNode node;
    node.id = entry.id;
    node.bus = entry.bus;
    node.client = entry.client;
    node.role = entry.role;
    node.voting = entry.voting;
    Add(std::move(node), NodeAdded::By::kGossip);
    addresses_.OnIntroduced(from, entry);
  }
  connections_.DialDue();
}

void Peers::Disconnect() {
  for (const auto& invitation : membership_.TakeAll()) Emit(MeetFailed{invitation.bus});
  connections_.CloseAll();
}

void Peers::RemoveAll() {
  for (const NodeId& peer : table_.Peers()) Remove(peer, std::nullopt);
  membership_.LiftBans();
}

}  // namespace clusterkit
