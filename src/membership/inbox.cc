#include "membership/inbox.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "clusterkit/failure_detector.h"
#include "clusterkit/gossip_engine.h"
#include "membership/addresses.h"
#include "membership/connections.h"
#include "membership/health_monitor.h"
#include "membership/heartbeats.h"
#include "membership/job_details.h"
#include "membership/membership.h"
#include "membership/outbox.h"
#include "membership/peers.h"
#include "membership/protocol.h"
#include "metadata/control_message.h"

namespace clusterkit {
namespace {

// The greatest epoch that a message shows.
Epoch GreatestEpochIn(const Message& message) {
  const Header& header = message.header;
  const Epoch shown = std::max({header.current_epoch, header.config_epoch, header.term});
  if (const auto* request = std::get_if<FailoverAuthRequest>(&message.body)) {
    return std::max(shown, request->epoch);
  }
  if (const auto* update = std::get_if<SlotUpdate>(&message.body)) {
    return std::max(shown, update->config_epoch);
  }
  return shown;
}

const std::string* ProbeIn(const Message& message) {
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  return heartbeat != nullptr && metadata::IsProbe(heartbeat->record) ? &heartbeat->record
                                                                      : nullptr;
}

Instant InstantOf(uint64_t stamp) {
  return {absl::Nanoseconds(static_cast<int64_t>(std::min<uint64_t>(stamp, INT64_MAX)))};
}

}  // namespace

Inbox::Inbox(const Parts& parts)
    : Part(parts),
      detector_(parts.detector),
      gossip_(parts.gossip),
      membership_(parts.membership),
      connections_(parts.connections),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      addresses_(parts.addresses),
      health_(parts.health),
      peers_(parts.peers),
      protocol_(parts.protocol) {}

void Inbox::OnMessage(Link& link, const Message& message) {
  if (LoseByInjection(link, message)) return;
  if (!AdmitSender(link, message)) return;
  link.heard = now_;
  const Header& header = message.header;
  // Another process has taken over the sender's id, so this message is stale.
  if (link.incarnation != table_.facts(header.sender).incarnation) {
    PassOver(link, FrameRefusal::kWrongSender);
    return connections_.Close(link.id);
  }
  if (const std::string* probe = ProbeIn(message)) return protocol_->OnProbe(link, *probe);
  if (!protocol_->Hears(link, message)) return PassOver(link, FrameRefusal::kImplausibleEpoch);
  detector_.OnHeardFrom(header.sender, link.incarnation, now_);
  if (!link.outbound) membership_.OnSpokenTo(header.sender);
  epoch_.Follow(GreatestEpochIn(message), options_.HandshakeTimeout(), now_);
  protocol_->OnHeader(link, message, NoteFacts(link, header));
  if (const auto* heartbeat = std::get_if<Heartbeat>(&message.body)) {
    OnHeartbeat(link, header, *heartbeat);
    protocol_->OnBody(link, message);
    peers_.MergeGossip(header.sender, heartbeat->gossip);
    health_.OnGossip(header.sender, heartbeat->gossip);
  } else if (const auto* report = std::get_if<SuspicionReport>(&message.body)) {
    health_.OnSuspicion(header, *report);
  } else if (const auto* notice = std::get_if<FailNotice>(&message.body)) {
    health_.OnFailNotice(*notice);
  } else {
    protocol_->OnBody(link, message);
  }
}

// The message may take a suspicion back, so none of its sender's suspicions counts any longer.
void Inbox::PassOver(const Link& link, FrameRefusal reason) {
  telemetry_.Ignore(link, reason);
  for (const NodeId& subject : table_.Peers())
    detector_.OnReport(*link.peer, subject, /*suspected=*/false, now_);
}

bool Inbox::LoseByInjection(const Link& link, const Message& message) {
  if (!faults_.drop.test(static_cast<size_t>(KindOf(message)))) return false;
  telemetry_.Ignore(link, FrameRefusal::kInjected);
  if (faults_.close_link_on_drop) connections_.Close(link.id);
  return true;
}

// Returns whether the message may be handled. If so, the sender is in the table afterwards.
bool Inbox::AdmitSender(Link& link, const Message& message) {
  const Header& header = message.header;
  if (link.phase != Link::Phase::kReady) {
    RefuseFrame(link, FrameRefusal::kNoHello, {Goodbye::Reason::kProtocol, "message before hello"});
    return false;
  }
  if (header.sender != *link.peer) {
    RefuseFrame(link, FrameRefusal::kWrongSender,
                {Goodbye::Reason::kProtocol, "sender changed within a link"});
    return false;
  }
  if (header.primary == header.sender) {
    RefuseFrame(link, FrameRefusal::kWrongSender,
                {Goodbye::Reason::kProtocol, "a node is its own primary"});
    return false;
  }
  if (table_.Find(header.sender) != nullptr) return true;
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  if (heartbeat == nullptr || heartbeat->kind == Heartbeat::Kind::kPong) {
    telemetry_.Ignore(link, FrameRefusal::kStranger);
    return false;
  }
  if (heartbeat->kind == Heartbeat::Kind::kPing || membership_.Banned(header.sender, now_)) {
    // The sender is no member here, but may count this node as one, so it gets a pong. The pong
    // tells a forgotten sender of its ban, which a MEET does not lift.
    if (!HostIsStalled()) {
      Heartbeat asked;  // A stranger's other questions get no answer.
      asked.record = heartbeat->record;
      heartbeats_.Send(link, Heartbeat::Kind::kPong, heartbeat->stamp, &asked);
    }
    telemetry_.Ignore(link, FrameRefusal::kStranger);
    return false;
  }
  if (table_.size() >= options_.max_nodes) {
    RefuseFrame(link, FrameRefusal::kTooManyNodes, {Goodbye::Reason::kLimit, "too many nodes"});
    return false;
  }
  KnownNode node;
  node.id = header.sender;
  node.shard = header.shard;
  node.bus = header.bus;
  node.client = header.client;
  if (node.bus.host.empty()) node.bus.host = link.remote_host;
  if (node.client.host.empty()) node.client.host = node.bus.host;
  peers_.Add(std::move(node), NodeAdded::By::kMeet);
  connections_.DialDue();
  return true;
}

void Inbox::RefuseFrame(const Link& link, FrameRefusal reason, Goodbye goodbye) {
  telemetry_.Ignore(link, reason);
  connections_.Refuse(link.id, std::move(goodbye));
}

bool Inbox::NoteFacts(const Link& link, const Header& header) {
  PeerFacts& facts = table_.facts(header.sender);
  facts.progress = header.progress;
  facts.progress_unknown = header.progress_unknown;
  // A peer has two links to this node, so an older header can arrive after a newer one.
  if (header.facts_version < facts.facts_version) return false;
  facts.facts_version = header.facts_version;
  facts.heard = true;
  facts.data_missing = header.data_missing;
  facts.abstaining = header.abstaining;
  facts.voters_digest = header.voters_digest;
  facts.role = header.role;
  facts.leaves_shard = header.leaves_shard;
  facts.claims_slots = header.role == Role::kPrimary && header.claim_digest != 0;
  ApplyVoting(header);
  addresses_.OnHeader(link, header);
  ApplyDetails(header);
  return true;
}

void Inbox::ApplyVoting(const Header& header) {
  const KnownNode& known = *table_.Find(header.sender);
  if (known.voting == header.voting) return;
  const Voting from = known.voting;
  table_.Edit(header.sender, /*config=*/true).voting = header.voting;
  // A node that forgot about a voter would go by too small a majority.
  outbox_.SaveFirst();
  Emit(VotingChanged{header.sender, from, header.voting});
}

void Inbox::ApplyDetails(const Header& header) {
  if (table_.Find(header.sender)->details_digest == header.details_digest) return;
  if (!header.details && header.details_digest != 0) return;  // The echoed digest will fetch them.
  if (header.details && !header.details->Validate().ok()) return;
  KnownNode& node = table_.Edit(header.sender);
  if (!node.SetDetails(header.details.value_or(NodeDetails()))) return;
  outbox_.SaveLater();
  Emit(NodeDetailsChanged{NodeDetailsChanged::Cause::kSaidSo, node.id, ProgramsPart(node.details)});
}

void Inbox::OnHeartbeat(Link& link, const Header& header, const Heartbeat& heartbeat) {
  if (table_.Find(header.sender) != nullptr) {
    table_.facts(header.sender).known_claim_digest = heartbeat.known_claim_digest;
    if (telemetry_.meter().AwaitsNodes() && heartbeat.known_claim_digest == table_.OwnDigest()) {
      telemetry_.meter().OnClaimHeld(header.sender, View(), now_);
    }
  }
  // If the peer lacks this node's claim or details, the next heartbeat carries them in full.
  const Header& said = outbox_.durable_facts().header;
  const bool claim_missing = heartbeat.known_claim_digest != said.claim_digest;
  const bool details_missing = heartbeat.known_details_digest != said.details_digest;
  if (claim_missing || details_missing) {
    for (LinkId id : connections_.AllOf(header.sender)) {
      if (claim_missing) connections_.Find(id)->claim_sent.reset();
      if (details_missing) connections_.Find(id)->details_sent.reset();
    }
  }
  if (heartbeat.kind == Heartbeat::Kind::kPong) {
    OnPong(link, header, heartbeat);
  } else if (!HostIsStalled()) {
    // A peer that has just taken slots of this node sees in the answer that this node knows.
    outbox_.RefreshClaim();
    heartbeats_.Send(link, Heartbeat::Kind::kPong, heartbeat.stamp, &heartbeat);
    if (gossip_.PingsBack(View(), header.sender, now_)) heartbeats_.Ping(header.sender);
  }
}

void Inbox::OnPong(Link& link, const Header& header, const Heartbeat& heartbeat) {
  if (!link.outbound || heartbeat.stamp == 0) return;
  const Instant sent = InstantOf(heartbeat.stamp);
  if (sent > now_ || sent < link.since) return;  // This node sent no such stamp on this link.
  detector_.OnPong(*link.peer, now_);
  table_.facts(*link.peer).answered_ping_of = sent;
  gossip_.OnPong(*link.peer, now_);
  telemetry_.meter().OnPingAnswered(sent, now_);
  protocol_->OnPong(header, heartbeat, sent);
  health_.Touch(*link.peer);
}

}  // namespace clusterkit
