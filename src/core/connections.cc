// Links: who is at the other end, and what a broken one means.

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/impl.h"

namespace clusterkit {
namespace {

// However many strangers knock, the host has other things to do than to hear of them.
constexpr absl::Duration kBetweenStrangers = absl::Seconds(1);

// For an operator: the address, and the id as far as it is known.
std::string NameFor(const Link& link) {
  const std::optional<NodeId>& peer = link.peer ? link.peer : link.target;
  if (!peer) return link.remote_host;
  return absl::StrCat(link.remote_host, " ", peer->ToHex());
}

Goodbye::Reason ReasonFor(const absl::Status& error) {
  if (absl::IsPermissionDenied(error)) return Goodbye::Reason::kUntrusted;
  return absl::IsResourceExhausted(error) ? Goodbye::Reason::kLimit : Goodbye::Reason::kProtocol;
}

}  // namespace

LinkId NodeCore::Impl::OnAccept(const std::string& peer_host, Instant now) {
  Begin(now);
  ++meter_.counts().links_accepted;
  const LinkId id = links_.OpenInbound(peer_host, now_).id;
  if (links_.anonymous() > options_.max_anonymous_links) {
    // Whoever says nothing must not keep others out.
    Refuse(*links_.OldestAnonymous(), {Goodbye::Reason::kLimit, "others waited for your hello"});
  }
  return id;
}

void NodeCore::Impl::OnLinkUp(LinkId id, Instant now) {
  Begin(now);
  Link* link = links_.Find(id);
  if (link == nullptr || link->phase != Link::Phase::kDialing) return;
  link->phase = Link::Phase::kGreeting;
  link->since = now_;
  SendHello(*link);
  Settle();
}

void NodeCore::Impl::SendHello(const Link& link) {
  Hello hello;
  hello.cluster_name = options_.cluster_name;
  hello.sender = table_.self_id();
  hello.shard = self().shard;
  hello.incarnation = incarnation_;
  hello.receiver_host = link.remote_host;
  ready_.prompt.push_back({link.id, std::move(hello)});
}

std::optional<Goodbye> NodeCore::Impl::ObjectionTo(const Link& link, const Hello& hello) const {
  if (hello.cluster_name != options_.cluster_name) {
    return Goodbye{Goodbye::Reason::kClusterName,
                   absl::StrCat("cluster name is '", options_.cluster_name, "', not '",
                                hello.cluster_name, "'")};
  }
  if (hello.max_version < kProtocolVersion || hello.min_version > kProtocolVersion) {
    return Goodbye{Goodbye::Reason::kVersion,
                   absl::StrCat("speaks version ", kProtocolVersion, ", not ", hello.min_version,
                                " to ", hello.max_version)};
  }
  if (options_.voting != Voting::kWithSlots && (hello.features & kFeatureVoting) == 0) {
    return Goodbye{Goodbye::Reason::kVersion, "does not count voters without slots"};
  }
  if (hello.sender == table_.self_id()) {
    return Goodbye{Goodbye::Reason::kProtocol, "I am this node, and somebody else says to be"};
  }
  if (link.phase == Link::Phase::kReady) {
    return Goodbye{Goodbye::Reason::kProtocol, "second hello on a link"};
  }
  if (!link.outbound && table_.Find(hello.sender) == nullptr &&
      links_.CountInbound([this](const NodeId& id) { return table_.Find(id) == nullptr; }) >=
          options_.max_anonymous_links) {
    return Goodbye{Goodbye::Reason::kLimit, "too many links of unknown nodes"};
  }
  return std::nullopt;
}

// Whoever answers at an address lives there. So nodes that come back at each other's addresses find
// each other again; in Redis somebody must introduce them.
void NodeCore::Impl::OnAnswerOfAnother(Link& link, const NodeId& found) {
  const NodeId sought = *link.target;
  const Endpoint bus{link.remote_host, link.remote_port};
  if (table_.Find(sought) == nullptr) return CloseLink(link.id);
  PeerFacts& facts = table_.facts(sought);
  if (facts.stranger != found) {  // Tell it once.
    facts.stranger = found;
    Emit(PeerRefused{
        NameFor(link), Goodbye::Reason::kProtocol,
        absl::StrCat("dialled node ", sought.ToHex(), " but node ", found.ToHex(), " answered")});
  }
  CloseLink(link.id);
  const KnownNode* node = table_.Find(found);
  if (node == nullptr || links_.Outbound(found) != nullptr) return;
  if (node->bus != bus) {
    OnFoundAt(found, bus);
    for (LinkId old : links_.AllOf(found)) {
      if (links_.Find(old)->outbound) CloseLink(old);
    }
  }
  detector_.OnLinkUp(found);  // Refusals at the old address say nothing about this one.
  links_.WantDial(found, now_, /*at_once=*/true);
}

void NodeCore::Impl::OnHello(Link& link, const Hello& hello) {
  if (hello.sender == table_.self_id() && hello.incarnation == incarnation_) {
    CloseLink(link.id);  // Our own dial: we live where somebody else used to.
    return;
  }
  if (link.lead_to && (link.lead_to != hello.sender || table_.Find(hello.sender) == nullptr)) {
    return CloseLink(link.id);
  }
  if (std::optional<Goodbye> objection = ObjectionTo(link, hello)) {
    Refuse(link.id, *std::move(objection));
    return;
  }
  if (link.target && *link.target != hello.sender) {
    OnAnswerOfAnother(link, hello.sender);
    DialDue();
    return;
  }
  if (TurnAwayNewcomer(link, hello)) return;
  if (link.lead_to) {
    link.target = link.lead_to;
    OnFoundAt(hello.sender, {link.remote_host, link.remote_port});
  }
  if (!link.outbound) SendHello(link);
  link.incarnation = hello.incarnation;
  link.features = hello.features & kSupportedFeatures;
  link.own_host = hello.receiver_host;
  if (std::optional<LinkId> replaced = links_.Bind(link, hello.sender)) CloseLink(*replaced);
  if (link.own_host != self().bus.host || self().client.host.empty()) LearnOwnHost();
  if (const KnownNode* known = table_.Find(hello.sender)) {
    if (known->shard.IsZero()) table_.Edit(hello.sender, /*config=*/true).shard = hello.shard;
    PeerFacts& facts = table_.facts(hello.sender);
    if (facts.incarnation != hello.incarnation) {
      // A new process: what the old one said of itself orders nothing any more.
      facts.incarnation = hello.incarnation;
      facts.facts_version = 0;
      facts.heard = false;
      facts.newcomers.clear();
    }
  }
  if (link.outbound) {
    OnOutboundReady(link);
  } else if (table_.Find(hello.sender) != nullptr) {
    // It reaches us, so we may reach it: do not wait out an earlier failure.
    links_.WantDial(hello.sender, now_, /*at_once=*/true);
    DialDue();
  }
  AskLateVoter(hello.sender);
}

void NodeCore::Impl::OnOutboundReady(Link& link) {
  const NodeId peer = *link.peer;
  const std::optional<Instant> met = membership_.InvitedAt(link.id);
  if (!membership_.MayJoin(peer, met)) return CloseLink(link.id);
  if (table_.Find(peer) == nullptr) {
    if (table_.size() >= options_.max_nodes) {
      Refuse(link.id, {Goodbye::Reason::kLimit, "too many nodes"});
      return;
    }
    KnownNode node;
    node.id = peer;
    node.bus = {link.remote_host, link.remote_port};
    membership_.Introduce(peer);
    AddNode(std::move(node), NodeAdded::By::kMeet);
  } else if (!link.target) {
    membership_.Introduce(peer);
    Emit(NodeAdded{NodeAdded::By::kMeet, peer, table_.Find(peer)->bus});
  }
  if (met) {
    membership_.OnInvitationDone(link.id);
    table_.facts(peer).met = met;
  }
  table_.facts(peer).stranger.reset();
  links_.StopDialing(peer);
  detector_.OnLinkUp(peer);
  table_.Edit(peer).linked = true;
  if (!serving_.HostStalled(now_)) Ping(peer);
}

void NodeCore::Impl::OnGoodbye(Link& link, const Goodbye& goodbye) {
  if (goodbye.reason == Goodbye::Reason::kLeaving && link.peer &&
      table_.Find(*link.peer) != nullptr) {
    membership_.OnLeaving(*link.peer);
  }
  Emit(PeerRefused{NameFor(link), goodbye.reason, absl::StrCat("refused by peer: ", goodbye.text)});
  const LinkId id = link.id;
  EndIfTwin(link, goodbye);
  CloseLink(id);
}

void NodeCore::Impl::OnLinkDown(LinkId id, LinkDownCause cause, Instant now) {
  Begin(now);
  Link* link = links_.Find(id);
  if (link == nullptr) return;
  ++meter_.counts().links_ended[cause];
  const bool proved_own_host = !link->outbound && !link->own_host.empty();
  ForgetLink(*link, cause);
  links_.Erase(id);
  if (proved_own_host) LearnOwnHost();
  DialDue();
  Settle();
}

// What the end of a link tells about the peer, and when to dial again. The link still exists.
void NodeCore::Impl::ForgetLink(const Link& link, LinkDownCause cause) {
  if (!link.outbound) return;
  if (link.phase == Link::Phase::kDialing) membership_.OnDialFailed(link.id);
  const std::optional<NodeId> peer = link.peer ? link.peer : link.target;
  if (!peer || table_.Find(*peer) == nullptr) return;
  if (link.phase == Link::Phase::kReady) {
    gossip_.OnLinkDown(*peer);
    detector_.OnPingSent(*peer, now_);  // The clock runs while we cannot even ask.
    if (cause == LinkDownCause::kReset) detector_.OnBrokenByPeer(*peer, now_);
    table_.Edit(*peer).linked = false;
    const LinkId id = link.id;
    links_.Erase(id);
    links_.WantDial(*peer, now_, /*at_once=*/true);
    return;
  }
  if (cause == LinkDownCause::kRefused) {
    detector_.OnRefused(*peer, now_);
    Touch(*peer);
  }
  links_.DialFailed(*peer, now_);
}

void NodeCore::Impl::OnBadFrame(LinkId id, const absl::Status& error, Instant now) {
  Begin(now);
  if (links_.Find(id) == nullptr) return;
  Refuse(id, {ReasonFor(error), std::string(error.message())});
  Settle();
}

void NodeCore::Impl::OnStranger(const std::string& peer_host, const absl::Status& why,
                                Instant now) {
  Begin(now);
  Emit(PeerRefused{peer_host, Goodbye::Reason::kUntrusted, std::string(why.message())});
}

void NodeCore::Impl::Refuse(LinkId id, Goodbye goodbye) {
  const Link& link = *links_.Find(id);
  const bool stranger =
      goodbye.reason == Goodbye::Reason::kUntrusted && !link.outbound && !link.peer;
  if (stranger && now_ - stranger_told_ < kBetweenStrangers) {
    ++meter_.counts().links_refused[goodbye.reason];
  } else {
    if (stranger) stranger_told_ = now_;
    Emit(PeerRefused{NameFor(link), goodbye.reason, goodbye.text});
  }
  ready_.prompt.push_back({id, std::move(goodbye)});
  CloseLink(id);
}

void NodeCore::Impl::CloseLink(LinkId id) {
  Link* link = links_.Find(id);
  if (link == nullptr) return;
  ready_.hangups.push_back(id);
  const bool ready_outbound = link->outbound && link->phase == Link::Phase::kReady;
  const std::optional<NodeId> peer = link->peer ? link->peer : link->target;
  const bool outbound = link->outbound;
  links_.Erase(id);
  if (!outbound || !peer || table_.Find(*peer) == nullptr) return;
  if (ready_outbound && links_.Outbound(*peer) == nullptr) {
    gossip_.OnLinkDown(*peer);
    table_.Edit(*peer).linked = false;
  }
  if (!links_.HasOutbound(*peer)) links_.DialFailed(*peer, now_);
}

void NodeCore::Impl::DialDue() {
  if (gone_) return;
  for (const NodeId& peer : links_.TakeDueDials(now_)) {
    const KnownNode* node = table_.Find(peer);
    if (node == nullptr || node->bus.host.empty() || node->bus.port == 0) continue;
    const Link& link = links_.OpenOutbound(peer, node->bus, now_);
    detector_.OnPingSent(peer, now_);
    ready_.dials.push_back({link.id, node->bus, peer});
  }
}

void NodeCore::Impl::ExpireLinks() {
  for (LinkId id : links_.Overdue(now_)) CloseLink(id);
  membership_.DialAgain(now_, [this](const Endpoint& bus) {
    const LinkId link = links_.OpenOutbound(std::nullopt, bus, now_).id;
    ready_.dials.push_back({link, bus});
    return link;
  });
  const auto is_open = [this](LinkId link) { return links_.Find(link) != nullptr; };
  for (const Membership::Invitation& invitation : membership_.TakeFailed(now_, is_open)) {
    Emit(MeetFailed{invitation.bus});
    CloseLink(invitation.link);
  }
}

// A link on which nothing comes any more may be dead without knowing it; a fresh one tells.
void NodeCore::Impl::ResetDeafLinks() {
  const absl::Duration half = options_.node_timeout / 2;
  for (const NodeId& peer : detector_.Doubtful()) {
    const Link* link = links_.Outbound(peer);
    const std::optional<Instant> ping = detector_.PingOutstandingSince(peer);
    if (link == nullptr || !ping || now_ - link->since <= options_.node_timeout) continue;
    // Redis keeps this link while the peer is heard on the other one. But a lease needs answers,
    // and after an outage TCP may wait for minutes before it sends the ping again.
    const bool silent = now_ - *detector_.LastHeard(peer) > half;
    if (now_ - *ping > (silent ? half : options_.node_timeout)) CloseLink(link->id);
  }
}

}  // namespace clusterkit
