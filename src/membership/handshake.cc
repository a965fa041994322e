#include "membership/handshake.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "clusterkit/failure_detector.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "membership/addresses.h"
#include "membership/connections.h"
#include "membership/heartbeats.h"
#include "membership/membership.h"
#include "membership/node_table.h"
#include "membership/peers.h"
#include "membership/protocol.h"
#include "metadata/bootstrap/seed_dialer.h"

namespace clusterkit {

// Landmarks tell two clusters of bare nodes apart when an operator introduces them to each other.

// The ids of its shards identify a cluster: they are in each state file, and outlast restarts and
// failovers. One id for the cluster would not do, because tools give each node slots first and
// introduce the nodes afterwards.
//
// Returns Hello::landmarks. A node that cannot have served any slot yet has none.
std::vector<uint64_t> LandmarksOf(const NodeTable& table, const Options& options);

// Whether the sender's cluster has slots that this node's cluster has too, and no shard in common
// with it.
bool IsOfAnotherCluster(const Hello& hello, const NodeTable& table, const Options& options);

namespace {

constexpr unsigned kLandmarkShardBits = 48;

uint64_t Landmark(uint64_t slot, const ShardId& shard) {
  uint64_t landmark = slot;
  for (size_t i = 0; i < kLandmarkShardBits / 8; ++i) landmark = (landmark << 8U) | shard.bytes[i];
  return landmark;
}

bool MayHaveServed(const NodeTable& table, const Options& options) {
  return table.size() > 1 || !options.require_full_coverage ||
         table.slots().AssignedCount() == kSlotCount;
}

}  // namespace

std::vector<uint64_t> LandmarksOf(const NodeTable& table, const Options& options) {
  std::vector<uint64_t> landmarks;
  if (!MayHaveServed(table, options)) return landmarks;
  constexpr size_t kStretch = kSlotCount / Hello::kMaxLandmarks;
  for (size_t first = 0; first < kSlotCount; first += kStretch) {
    for (size_t slot = first; slot < first + kStretch; ++slot) {
      const NodeId* owner = table.slots().OwnerOf(SlotId{static_cast<uint16_t>(slot)});
      if (owner == nullptr) continue;
      landmarks.push_back(Landmark(slot, table.Find(*owner)->shard));
      break;
    }
  }
  return landmarks;
}

bool IsOfAnotherCluster(const Hello& hello, const NodeTable& table, const Options& options) {
  const auto is_contested = [&](uint64_t landmark) {
    const auto slot = static_cast<uint16_t>(landmark >> kLandmarkShardBits);
    return slot < kSlotCount && table.slots().OwnerOf(SlotId{slot}) != nullptr;
  };
  const auto is_common = [&](const NodeId& id) {
    const ShardId& shard = table.Find(id)->shard;
    return shard == hello.shard || std::ranges::any_of(hello.landmarks, [&](uint64_t landmark) {
             return landmark == Landmark(landmark >> kLandmarkShardBits, shard);
           });
  };
  return std::ranges::any_of(hello.landmarks, is_contested) && MayHaveServed(table, options) &&
         std::ranges::none_of(table.Ids(), is_common);
}

namespace {

// This text begins the goodbye to a twin. It is no Goodbye::Reason, so all versions can show it.
constexpr std::string_view kTwinText = "two processes have one node id";
// At most this many new processes of one peer are remembered at a time.
constexpr size_t kMostNewcomers = 8;

// Each end of a link-local connection names its own interface after the address.
std::string WithoutInterface(const std::string& host) { return host.substr(0, host.find('%')); }

// A peer on Redis's bus tells only the host at which it sees this node.
bool IsProxied(const Link& link, const Hello& hello) {
  if (link.socket != 0 && hello.socket != 0) return link.socket != hello.socket;
  return link.outbound && !link.local_host.empty() && !hello.receiver_host.empty() &&
         link.local_host != WithoutInterface(hello.receiver_host);
}

}  // namespace

Handshake::Handshake(const Parts& parts)
    : Part(parts),
      process_(parts.process),
      detector_(parts.detector),
      membership_(parts.membership),
      connections_(parts.connections),
      heartbeats_(parts.heartbeats),
      addresses_(parts.addresses),
      peers_(parts.peers),
      seeds_(parts.seeds),
      protocol_(parts.protocol) {}

void Handshake::OnSocket(Link& link, const Endpoint& local, const Endpoint& remote) {
  link.local_host = WithoutInterface(local.host);
  if (local.port == 0 || remote.port == 0) return;
  // FNV-1a, of the dialler's address first. Peers compare the result, so it must stay as it is.
  uint64_t digest = 0xcbf29ce484222325;
  for (const Endpoint* end : {link.outbound ? &local : &remote, link.outbound ? &remote : &local}) {
    for (const char c : absl::StrCat(WithoutInterface(end->host), " ", end->port, " "))
      digest = (digest ^ static_cast<uint8_t>(c)) * 0x100000001b3;
  }
  link.socket = digest | 1;
}

void Handshake::OnLinkUp(Link& link) {
  CLUSTERKIT_CHECK(link.phase == Link::Phase::kDialing);
  link.phase = Link::Phase::kGreeting;
  link.since = now_;
  SendHello(link, /*dialler=*/nullptr);
}

void Handshake::OnHello(Link& link, const Hello& hello) {
  if (hello.sender == table_.self_id() && hello.incarnation == process_.incarnation) {
    // This node has dialled itself, at a seed or at a peer's former address.
    seeds_.OnOwnHello(hello);
    connections_.Close(link.id);
    return;
  }
  if (link.lead_to && (link.lead_to != hello.sender || table_.Find(hello.sender) == nullptr)) {
    return connections_.Close(link.id);
  }
  if (std::optional<Goodbye> objection = ObjectionTo(link, hello)) {
    connections_.Refuse(link.id, *std::move(objection));
    return;
  }
  if (link.target && *link.target != hello.sender) {
    OnAnswerOfAnother(link, hello.sender);
    connections_.DialDue();
    return;
  }
  if (!seeds_.OnHello(link, hello)) return connections_.Close(link.id);
  if (TurnAwayNewcomer(link, hello)) return;
  if (link.lead_to) {
    link.target = link.lead_to;
    addresses_.OnFoundAt(hello.sender, {link.remote_host, link.remote_port});
  }
  if (!link.outbound) SendHello(link, &hello);
  link.proxied = IsProxied(link, hello);
  // Redis's bus carries neither a socket nor a promise, and Redis itself holds no lease.
  const bool promised =
      (hello.features & kFeatureResets) != 0 && link.socket != 0 && link.socket == hello.socket;
  link.close_is_proof = promised || (options_.redis_peers && !link.proxied);
  detector_.OnHello(hello.sender);
  link.incarnation = hello.incarnation;
  link.features = hello.features & kSupportedFeatures;
  link.own_host = hello.receiver_host;
  connections_.Bind(link, hello.sender);
  if (link.own_host != self().bus.host || self().client.host.empty()) addresses_.LearnOwnHost();
  if (const KnownNode* known = table_.Find(hello.sender)) {
    if (known->shard.IsZero()) table_.Edit(hello.sender, /*config=*/true).shard = hello.shard;
    PeerFacts& facts = table_.facts(hello.sender);
    if (facts.incarnation != hello.incarnation) {
      // A link or a dial to the old process may never answer, if the peer's name has moved on.
      if (facts.incarnation != 0 && !link.outbound) connections_.CloseOutbound(hello.sender);
      // The peer has restarted, so the old process's versions no longer order its headers.
      facts.incarnation = hello.incarnation;
      facts.facts_version = 0;
      facts.heard = false;
      // Voters back the new process at once, so the death of the old one must not count for it.
      if (topology_.record() != nullptr) detector_.OnLinkUp(hello.sender);
      facts.newcomers.clear();
    }
  }

  if (link.outbound) {
    OnOutboundReady(link);
  } else if (table_.Find(hello.sender) != nullptr) {
    // The peer reaches this node, so a dial may succeed now and need not wait out the backoff.
    connections_.WantDial(hello.sender, /*at_once=*/true);
    connections_.DialDue();
  }
  protocol_->OnLinked(hello.sender);
}

void Handshake::OnGoodbye(Link& link, const Goodbye& goodbye) {
  if (goodbye.reason == Goodbye::Reason::kLeaving && link.peer &&
      table_.Find(*link.peer) != nullptr) {
    membership_.OnLeaving(*link.peer);
  }
  Emit(
      PeerRefused{PeerName(link), goodbye.reason, absl::StrCat("refused by peer: ", goodbye.text)});
  const LinkId id = link.id;
  EndIfTwin(link, goodbye);
  connections_.Close(id);
}

void Handshake::SendHello(const Link& link, const Hello* dialler) {
  Hello hello;
  hello.cluster_name = options_.cluster_name;
  hello.sender = table_.self_id();
  hello.shard = self().shard;
  hello.incarnation = process_.incarnation;
  hello.receiver_host = link.remote_host;
  hello.socket = link.socket;
  hello.seeds = seeds_.Greet(link, dialler != nullptr ? &dialler->sender : nullptr);
  // A node that seeks readmission will introduce itself to its former voters, which an operator may
  // have reset and given slots meanwhile.
  const bool meets = dialler != nullptr ? !dialler->landmarks.empty()
                                        : protocol_->SeeksAdmission() ||
                                              membership_.InvitedAt(link.id).has_value();
  if (meets && !hello.seeds) hello.landmarks = LandmarksOf(table_, options_);
  if (options_.group) hello.features |= kFeatureGroup;
  if (process_.resets) hello.features |= kFeatureResets;
  connections_.Say(link.id, std::move(hello));
}

std::optional<Goodbye> Handshake::ObjectionTo(const Link& link, const Hello& hello) const {
  if (hello.cluster_name != options_.cluster_name) {
    return Goodbye{Goodbye::Reason::kClusterName,
                   absl::StrCat("cluster name is '", options_.cluster_name, "', not '",
                                hello.cluster_name, "'")};
  }
  if (((hello.features & kFeatureGroup) != 0) != options_.group) {
    return Goodbye{Goodbye::Reason::kClusterName,
                   "a group's members and other nodes cannot share a cluster: correct the seeds"};
  }
  if (IsOfAnotherCluster(hello, table_, options_)) {
    return Goodbye{Goodbye::Reason::kClusterName,
                   "the nodes belong to two clusters with the same slots, and one would lose its "
                   "data: reset the node that is to change its cluster"};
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
  const auto known = [this](const NodeId& id) { return table_.Find(id) != nullptr; };
  const size_t strangers = connections_.links().CountStrangers(known);
  if (!link.outbound && !known(hello.sender) && strangers >= options_.max_anonymous_links) {
    return Goodbye{Goodbye::Reason::kLimit, "too many links of unknown nodes"};
  }
  return std::nullopt;
}

// The node that answers at an address is recorded there. So nodes that restart at each other's
// addresses find each other again, whereas Redis needs a new MEET.
void Handshake::OnAnswerOfAnother(Link& link, const NodeId& found) {
  const NodeId sought = *link.target;
  const Endpoint bus{link.remote_host, link.remote_port};
  if (table_.Find(sought) == nullptr) return connections_.Close(link.id);
  // A worker without a disk restarts as another node, often before any dial has been refused.
  if (options_.group) detector_.OnRefused(sought, now_);
  PeerFacts& facts = table_.facts(sought);
  if (facts.stranger != found) {  // The mismatch is reported once.
    facts.stranger = found;
    Emit(PeerRefused{
        PeerName(link), Goodbye::Reason::kProtocol,
        absl::StrCat("dialled node ", sought.ToHex(), " but node ", found.ToHex(), " answered")});
  }
  connections_.Close(link.id);
  const KnownNode* node = table_.Find(found);
  if (node == nullptr || connections_.Outbound(found) != nullptr) return;
  if (node->bus != bus) {
    addresses_.OnFoundAt(found, bus);
    connections_.CloseOutbound(found);
  }
  detector_.OnLinkUp(found);  // Refusals at the old address say nothing about this one.
  connections_.WantDial(found, /*at_once=*/true);
}

void Handshake::OnOutboundReady(Link& link) {
  const NodeId peer = *link.peer;
  const std::optional<Instant> met = link.by_seed ? link.since : membership_.InvitedAt(link.id);
  if (!membership_.MayJoin(peer, met)) return connections_.Close(link.id);
  if (table_.Find(peer) == nullptr) {
    if (table_.size() >= options_.max_nodes) {
      connections_.Refuse(link.id, {Goodbye::Reason::kLimit, "too many nodes"});
      return;
    }
    KnownNode node;
    node.id = peer;
    node.bus = {link.remote_host, link.remote_port};
    membership_.Introduce(peer);
    peers_.Add(std::move(node), NodeAdded::By::kMeet);
  } else if (!link.target) {
    membership_.Introduce(peer);
    Emit(NodeAdded{NodeAdded::By::kMeet, peer, table_.Find(peer)->bus});
  }
  if (met) {
    membership_.OnInvitationDone(link.id);
    table_.facts(peer).met = met;
  }
  peers_.SetFar(peer, false);  // The protocol says for how long.
  table_.facts(peer).stranger.reset();
  connections_.StopDialing(peer);
  detector_.OnLinkUp(peer);
  table_.Edit(peer).linked = true;
  if (!HostIsStalled()) heartbeats_.Ping(peer);
}

bool Handshake::TurnAwayNewcomer(const Link& link, const Hello& hello) {
  const Link* former = connections_.Outbound(hello.sender);
  if (former == nullptr || table_.Find(hello.sender) == nullptr) return false;
  PeerFacts& facts = table_.facts(hello.sender);
  if (hello.incarnation == facts.incarnation || former->incarnation != facts.incarnation) {
    return false;
  }
  if (facts.newcomers.size() >= kMostNewcomers) facts.newcomers.clear();
  const Instant first_heard = facts.newcomers.try_emplace(hello.incarnation, now_).first->second;
  // The former process ran after the newcomer had begun, and the newcomer runs still.
  if (facts.answered_ping_of > first_heard) {
    const std::string text = absl::StrCat(std::string(kTwinText), ": ", hello.sender.ToHex(),
                                          " runs at ", former->remote_host, " already");
    connections_.Refuse(link.id, {Goodbye::Reason::kProtocol, text});
    return true;
  }
  const std::optional<Instant> asked = detector_.PingOutstandingSince(hello.sender);
  if (HostIsStalled() || (asked && now_ - *asked >= options_.RoundLength())) {
    return false;
  }
  heartbeats_.Ping(hello.sender);
  membership_.OnDialFailed(link.id);  // A MEET is repeated.
  connections_.Close(link.id);
  return true;
}

void Handshake::EndIfTwin(const Link& link, const Goodbye& goodbye) {
  const std::optional<NodeId>& peer = link.peer ? link.peer : link.target;
  if (!peer || table_.Find(*peer) == nullptr || !goodbye.text.starts_with(kTwinText)) return;
  serving_.Revoke();
  process_.gone = true;
  protocol_->OnTwin();
  connections_.CloseAll();
  Emit(Halted{absl::AlreadyExistsError(
      absl::StrCat(goodbye.text, ". End one of them, or remove the copied state file"))});
}

}  // namespace clusterkit
