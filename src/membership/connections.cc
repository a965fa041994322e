#include "membership/connections.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "clusterkit/failure_detector.h"
#include "clusterkit/gossip_engine.h"
#include "membership/membership.h"

namespace clusterkit {
namespace {

// At most one refusal of an untrusted peer is reported to the host in this interval.
constexpr absl::Duration kBetweenStrangers = absl::Seconds(1);

}  // namespace

Connections::Connections(const Parts& parts)
    : Part(parts),
      process_(parts.process),
      ready_(parts.ready),
      detector_(parts.detector),
      gossip_(parts.gossip),
      membership_(parts.membership),
      links_(options_) {}

LinkId Connections::Accept(const std::string& peer_host) {
  ++telemetry_.meter().counts().links_accepted;
  const LinkId id = links_.OpenInbound(peer_host, now_).id;
  if (links_.anonymous() > options_.max_anonymous_links) {
    // Silent connections must not keep other peers out.
    Refuse(*links_.OldestAnonymous(), {Goodbye::Reason::kLimit, "others waited for your hello"});
  }
  return id;
}

Link& Connections::Dial(const Endpoint& bus, std::optional<NodeId> target,
                        std::optional<NodeId> whom) {
  Link& link = links_.OpenOutbound(target, bus, now_);
  ready_.dials.push_back({link.id, bus, whom});
  return link;
}

void Connections::WantDial(const NodeId& peer, bool at_once) {
  const KnownNode* node = table_.Find(peer);
  if (node != nullptr && !node->far) links_.WantDial(peer, now_, at_once);
}

void Connections::DialDue() {
  if (process_.gone) return;
  for (const NodeId& peer : links_.TakeDueDials(now_)) {
    const KnownNode* node = table_.Find(peer);
    if (node == nullptr || node->far || node->bus.host.empty() || node->bus.port == 0) continue;
    Dial(node->bus, peer, peer);
    detector_.OnPingSent(peer, now_);
  }
}

void Connections::Bind(Link& link, const NodeId& peer) {
  if (std::optional<LinkId> replaced = links_.Bind(link, peer)) Close(*replaced);
}

void Connections::Close(LinkId id) {
  Link* link = links_.Find(id);
  if (link == nullptr) return;
  ready_.hangups.push_back(id);
  // The peer takes an orderly end without a goodbye for the end of this node's leases.
  if (!process_.gone && !link->said_goodbye) ready_.resets.push_back(id);
  const bool ready_outbound = link->outbound && link->phase == Link::Phase::kReady;
  const std::optional<NodeId> peer = link->peer ? link->peer : link->target;
  const bool outbound = link->outbound;
  links_.Erase(id);
  if (!outbound || !peer || table_.Find(*peer) == nullptr || table_.Find(*peer)->far) return;
  if (ready_outbound && links_.Outbound(*peer) == nullptr) {
    gossip_.OnLinkDown(*peer);
    table_.Edit(*peer).linked = false;
  }
  if (!links_.HasOutbound(*peer)) links_.DialFailed(*peer, now_);
}

bool Connections::Detach(LinkId id) {
  const Link* link = links_.Find(id);
  if (link == nullptr || link->outbound || link->phase != Link::Phase::kGreeting) return false;
  links_.Erase(id);
  return true;
}

void Connections::CloseAll() {
  for (const LinkId id : links_.All()) Close(id);
}

void Connections::CloseOutbound(const NodeId& peer) {
  for (const LinkId id : links_.AllOf(peer)) {
    if (links_.Find(id)->outbound) Close(id);
  }
}

absl::Status Connections::Kill(const NodeId& peer, LinksWith which) {
  if (table_.Find(peer) == nullptr) {
    return absl::NotFoundError(absl::StrCat("unknown node ", peer.ToHex()));
  }
  for (const LinkId id : links_.AllOf(peer)) {
    const bool outbound = links_.Find(id)->outbound;
    if (which == LinksWith::kAll || outbound == (which == LinksWith::kTo)) Close(id);
  }
  return absl::OkStatus();
}

void Connections::Refuse(LinkId id, Goodbye goodbye) {
  const Link& link = *links_.Find(id);
  const bool stranger =
      goodbye.reason == Goodbye::Reason::kUntrusted && !link.outbound && !link.peer;
  if (stranger && now_ - stranger_told_ < kBetweenStrangers) {
    ++telemetry_.meter().counts().links_refused[goodbye.reason];
  } else {
    if (stranger) stranger_told_ = now_;
    Emit(PeerRefused{PeerName(link), goodbye.reason, goodbye.text});
  }
  Say(id, std::move(goodbye));
  links_.Find(id)->said_goodbye = !options_.redis_peers;  // Redis's bus drops a goodbye.
  Close(id);
}

std::optional<NodeId> Connections::OnDown(const Link& link, LinkDownCause cause) {
  ++telemetry_.meter().counts().links_ended[cause];
  const LinkId id = link.id;
  const std::optional<NodeId> suspect = NoteEnd(link, cause);
  links_.Erase(id);
  return suspect;
}

void Connections::Expire() {
  for (LinkId id : links_.Overdue(now_)) Close(id);
  membership_.DialAgain(
      now_, [this](const Endpoint& bus) { return Dial(bus, std::nullopt, std::nullopt).id; });
  const auto is_open = [this](LinkId link) { return links_.Find(link) != nullptr; };
  for (const Membership::Invitation& invitation : membership_.TakeFailed(now_, is_open)) {
    Emit(MeetFailed{invitation.bus});
    Close(invitation.link);
  }
  CloseAbandoned();
}

// This node sends a far peer nothing of its own, so no error would tell that the peer's machine is
// gone. A peer that still needs its link pings twice in a node timeout.
void Connections::CloseAbandoned() {
  if (now_ < next_sweep_ || table_.near_count() + 1 == table_.size()) return;
  next_sweep_ = now_ + options_.node_timeout / 2;
  for (const LinkId id : links_.All()) {
    const Link& link = *links_.Find(id);
    const KnownNode* peer = link.peer ? table_.Find(*link.peer) : nullptr;
    const absl::Duration silence = now_ - std::max(link.since, link.heard);
    if (peer != nullptr && peer->far && silence > 2 * options_.node_timeout) Close(id);
  }
}

// A silent link may be dead although the transport reports nothing, so the peer is dialled anew.
void Connections::ResetDeaf() {
  const absl::Duration half = options_.node_timeout / 2;
  for (const NodeId& peer : detector_.Doubtful()) {
    const Link* link = links_.Outbound(peer);
    const std::optional<Instant> ping = detector_.PingOutstandingSince(peer);
    if (link == nullptr || !ping || now_ - link->since <= options_.node_timeout) continue;
    // Redis keeps this link while the peer is heard on the other one. But a lease needs answers,
    // and so does the end of a suspicion. After an outage TCP may wait for minutes before it sends
    // the ping again. So a silent or suspected peer gets only half of the time.
    const bool doubted =
        now_ - *detector_.LastHeard(peer) > half || table_.Find(peer)->health != Health::kOnline;
    if (now_ - *ping > (doubted ? half : options_.node_timeout)) Close(link->id);
  }
}

// Records what the end of a link proves about the peer, and schedules the next dial.
std::optional<NodeId> Connections::NoteEnd(const Link& link, LinkDownCause cause) {
  if (cause == LinkDownCause::kClosed && link.close_is_proof && link.peer) {
    detector_.OnClosedByPeer(*link.peer, link.incarnation, now_);
    // Only refusals from now on count, and the dials may be in their backoff.
    if (!link.outbound && !links_.HasOutbound(*link.peer)) WantDial(*link.peer, /*at_once=*/true);
  }
  if (!link.outbound) return std::nullopt;
  if (link.phase == Link::Phase::kDialing) membership_.OnDialFailed(link.id);
  const std::optional<NodeId> peer = link.peer ? link.peer : link.target;
  if (!peer || table_.Find(*peer) == nullptr) return std::nullopt;
  if (link.phase == Link::Phase::kReady) {
    gossip_.OnLinkDown(*peer);
    detector_.OnPingSent(*peer, now_);  // The timeout runs although no ping can be sent.
    // A proxy that has ended breaks and refuses links, while the process behind it may live.
    const bool by_peer = cause == LinkDownCause::kReset || cause == LinkDownCause::kClosed;
    if (by_peer && !link.proxied) detector_.OnBrokenByPeer(*peer, now_);
    table_.Edit(*peer).linked = false;
    links_.Erase(link.id);
    WantDial(*peer, /*at_once=*/true);
    return std::nullopt;
  }
  links_.DialFailed(*peer, now_);
  if (cause != LinkDownCause::kRefused) return std::nullopt;
  detector_.OnRefused(*peer, now_);
  return peer;
}

}  // namespace clusterkit
