#include "clusterkit/redis/bus_dialect.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "adapters/redis/packet.h"
#include "adapters/redis/packet_stream.h"
#include "adapters/redis/shard_names.h"
#include "adapters/redis/translate.h"

namespace clusterkit::redis {
namespace {

// A peer that answers nothing is given up long before.
constexpr size_t kMostAsked = 1000;

}  // namespace

class BusDialect::Impl {
 public:
  Impl(Transport* transport, Part part, OnMessage on_message)
      : transport_(transport),
        watches_(part == Part::kWatcher),
        on_message_(std::move(on_message)) {}

  absl::Status OnOptions(const Options& options) {
    if (!watches_ && !options.redis_peers) {
      return absl::InvalidArgumentError("redis::BusDialect needs Options::redis_peers");
    }
    options_ = options;
    return absl::OkStatus();
  }
  void OnDial(const Dial& dial) {
    Link& link = links_[dial.link];
    link.dialled = true;
    link.sought = dial.whom;
  }
  void OnClosed(LinkId link) { links_.erase(link); }
  void OnView(std::shared_ptr<const ClusterView> view);
  std::vector<NodeId> TakeMentioned() {
    const std::set<NodeId> mentioned = std::exchange(mentioned_, {});
    return {mentioned.begin(), mentioned.end()};
  }

  void Say(LinkId id, const Frame& frame, std::vector<std::string>& out);
  absl::Status Hear(LinkId id, std::string_view bytes, Instant now, std::vector<Frame>& in);
  absl::Status Publish(const Message& message);

 private:
  struct Asked {
    uint64_t stamp = 0;
    uint64_t claim_digest = 0;
  };
  struct Link {
    bool dialled = false;
    std::optional<NodeId> sought;   // Dialled. Empty: whoever answers is to be introduced.
    std::optional<NodeId> peer;     // Once it has spoken.
    bool takes_extensions = false;  // All types.
    bool names_shards = false;      // Valkey, or Redis 7.2 and later.
    bool ipv6 = false;
    bool pause_asked = false;
    bool owes_successor = false;  // It has not heard who took the slots of this node.
    PacketStream stream;
    std::deque<Asked> asked;  // PINGs and the MEET, for their answers come in the same order.
  };
  struct Denounced {
    NodeId primary;
    Epoch epoch;
  };
  // Each turns one message or packet into the other.
  struct Speaker;
  struct Listener;

  PacketHeader OwnHeader() const;
  void SayHeartbeat(LinkId id, Link& link, PacketType type, PacketHeader header,
                    const Heartbeat& said, std::vector<std::string>& out) const;
  void Watch(Link& link, const Frame& frame, std::vector<std::string>& out) const;
  void Greet(LinkId id, Link& link, const Hello& hello, std::vector<std::string>& out);
  void TellOfSuccessor(Link& link, PacketHeader header, std::vector<std::string>& out) const;
  bool MayDenounce(const FailoverAuthRequest& request);

  void HearPacket(LinkId id, Link& link, const Packet& packet, Instant now, std::vector<Frame>& in);
  Heartbeat TimeOf(Link& link, PacketType type, Instant now);
  void DoubtLease(Instant now) {
    if (view_->self().slot_count > 0) doubted_until_ = now + 2 * options_.node_timeout;
  }
  uint64_t ClaimHeardBy(const NodeId& peer) const {
    const auto heard = claims_heard_.find(peer);
    return heard == claims_heard_.end() ? 0 : heard->second;
  }
  void Mention(const Packet& packet);

  Transport* const transport_;
  const bool watches_;
  const OnMessage on_message_;
  Options options_;
  std::shared_ptr<const ClusterView> view_;  // Null: the node has not started.
  std::map<LinkId, Link> links_;
  // Digest of the claim of this node that a peer has answered last. Of known nodes only.
  std::map<NodeId, uint64_t> claims_heard_;
  std::set<NodeId> mentioned_;

  // Of this node, as it last said.
  uint64_t incarnation_ = 0;
  Epoch current_epoch_;
  Progress progress_;
  std::optional<Epoch> election_;  // That it asked votes for.
  // The primary of which it has told voters that it failed, and in which election.
  std::optional<Denounced> denounced_;
  // Servers vote for a replica of this node and go on answering its PINGs. So nobody's answer
  // counts for its lease until this time, once it has heard that it may be replaced.
  Instant doubted_until_ = Instant::InfinitePast();
};

void BusDialect::Impl::OnView(std::shared_ptr<const ClusterView> view) {
  const std::shared_ptr<const ClusterView> before = std::exchange(view_, std::move(view));
  if (claims_heard_.size() > view_->node_count()) {
    std::erase_if(claims_heard_,
                  [this](const auto& heard) { return view_->Find(heard.first) == nullptr; });
  }
  if (denounced_) {
    const NodeView* primary = view_->Find(denounced_->primary);
    if (primary == nullptr || primary->health != Health::kFail) denounced_.reset();
  }
  if (before == nullptr || before->self().role == view_->self().role) return;
  // What was said and heard in the role before is over.
  doubted_until_ = Instant::InfinitePast();
  for (auto& [id, link] : links_) {
    link.pause_asked = false;
    link.owes_successor = before->self().slot_count > 0;
  }
}

// --- To servers --------------------------------------------------------------------------------

// Before the node has said anything of itself on a link.
PacketHeader BusDialect::Impl::OwnHeader() const {
  const NodeView& self = view_->self();
  const NodeView* leader = self.primary ? view_->Find(*self.primary) : nullptr;
  Header header;
  header.sender = self.id;
  header.role = self.role;
  header.primary = self.primary;
  header.config_epoch = leader != nullptr ? leader->config_epoch : self.config_epoch;
  header.current_epoch = std::max(current_epoch_, header.config_epoch);
  header.bus = self.bus;
  header.client = self.client;
  header.no_failover = self.no_failover;
  header.state = view_->state();
  header.progress = progress_;
  return HeaderOut(header, *view_);
}

void BusDialect::Impl::SayHeartbeat(LinkId id, Link& link, PacketType type, PacketHeader header,
                                    const Heartbeat& said, std::vector<std::string>& out) const {
  // Like that of a server: only what an operator has set. Others see the rest at the socket.
  header.ip = AddressOrNothing(options_.bus.host);
  if (type == PacketType::kMeet && header.ip.empty()) {
    // A server that has to ask the socket may find it gone, and end.
    header.ip = AddressOrNothing(transport_->LocalHost(id));
    if (header.ip.empty()) return;
  }
  if (type != PacketType::kPong && link.asked.size() < kMostAsked) {
    link.asked.push_back({said.stamp, header.primary ? 0 : header.slots.Digest()});
  }
  Gossip gossip{GossipOut(said.gossip, *view_),
                ExtensionsOut(view_->self().details, said.forgotten, link.takes_extensions)};
  // Valkey 8.0 does not start again if it has saved a replica and its primary under different
  // shards. For a primary that names none, each server makes up its own. A replica that names none
  // counts as of its primary's shard, which is right also if that primary is a Redis 7.0.
  const NodeView* peer = link.peer ? view_->Find(*link.peer) : nullptr;
  // A successor is to go on under the same name.
  const bool heir = link.takes_extensions && peer != nullptr && peer->primary == header.sender;
  if ((link.names_shards || heir) && !header.primary) {
    gossip.extensions.push_back({Extension::kShardId, view_->self().shard.ToHex()});
  }
  out.push_back(WritePacket({type, std::move(header), std::move(gossip)}));
}

// The first word on a link that this node has dialled. Two nodes must not begin two handshakes on
// one link, so a MEET is never anything else.
void BusDialect::Impl::Greet(LinkId id, Link& link, const Hello& hello,
                             std::vector<std::string>& out) {
  incarnation_ = hello.incarnation;
  if (!link.dialled) return;
  const PacketType type = link.sought ? PacketType::kPing : PacketType::kMeet;
  SayHeartbeat(id, link, type, OwnHeader(), {}, out);
}

// When a primary says that it has become a replica, a server takes its slots away from it, and has
// no owner for them until it hears of the new one. So it hears of that first. `header` has the
// epoch of the new one; a server that took it for the epoch of this node would leave the slots
// here.
void BusDialect::Impl::TellOfSuccessor(Link& link, PacketHeader header,
                                       std::vector<std::string>& out) const {
  if (!header.primary || !std::exchange(link.owes_successor, false)) return;
  const NodeView* leader = view_->Find(*header.primary);
  if (leader == nullptr || leader->slot_count == 0 || link.peer == leader->id) return;
  header.config_epoch = 0;
  const OwnerUpdate update{leader->config_epoch.value, leader->id, header.slots};
  out.push_back(WritePacket({PacketType::kUpdate, std::move(header), update}));
}

// A server votes only if it knows that the primary has failed, and refuses without a word. But it
// believes what it is told, so a later try must not speak of a primary that may be back.
bool BusDialect::Impl::MayDenounce(const FailoverAuthRequest& request) {
  if (request.primary_consents) return false;
  if (!denounced_) denounced_ = Denounced{request.primary, request.epoch};
  return denounced_->primary == request.primary && denounced_->epoch == request.epoch;
}

struct BusDialect::Impl::Speaker {
  Impl& dialect;
  const LinkId id;
  Link& link;
  PacketHeader header;
  std::vector<std::string>& out;

  void Say(PacketType type, decltype(Packet::body) body = {}) {
    out.push_back(WritePacket({type, header, std::move(body)}));
  }
  // Unasked, so that it must not be taken for the answer to a PING of the peer.
  void Tell(const Heartbeat& said) {
    if (link.dialled) dialect.SayHeartbeat(id, link, PacketType::kPong, header, said, out);
  }

  void operator()(const Heartbeat& body) {
    if (body.kind != Heartbeat::Kind::kPong) {
      dialect.SayHeartbeat(id, link, PacketType::kPing, header, body, out);
    } else if (body.stamp != 0) {
      dialect.SayHeartbeat(id, link, PacketType::kPong, header, body, out);
    } else {
      Tell(body);
    }
  }
  void operator()(const SuspicionReport& body) {
    Heartbeat heartbeat;
    for (const SuspicionReport::Item& item : body.items) {
      const NodeView* node = dialect.view_->Find(item.subject);
      if (node == nullptr) continue;
      const Health health = item.suspected ? Health::kPfail : Health::kOnline;
      heartbeat.gossip.push_back(
          {node->id, node->bus, node->client, node->role, health, {}, node->voting});
    }
    Tell(heartbeat);
  }
  void operator()(const FailNotice& body) { Say(PacketType::kFail, FailedNode{body.subject}); }
  void operator()(const ProgressReport&) { Tell({}); }
  void operator()(const FailoverAuthRequest& body) {
    if (body.primary == header.sender) return;  // Servers do not elect a primary to its own place.
    if (dialect.MayDenounce(body)) Say(PacketType::kFail, FailedNode{body.primary});
    dialect.election_ = body.epoch;
    header.current_epoch = body.epoch.value;
    header.config_epoch = body.claim_epoch.value;
    header.slots = body.slots;
    if (body.primary_consents) header.message_flags |= kForceAck;
    Say(PacketType::kAuthRequest);
  }
  void operator()(const FailoverAuthAck& body) {
    header.current_epoch = body.epoch.value;  // Or the vote could count for a later election.
    Say(PacketType::kAuthAck);
  }
  void operator()(const SlotUpdate& body) {
    Say(PacketType::kUpdate, OwnerUpdate{body.config_epoch.value, body.owner, body.slots});
  }
  // Servers pause once. More such words would make the pause longer.
  void operator()(const PauseRequest& body) {
    const bool asked = std::exchange(link.pause_asked, !body.withdrawn);
    if (!asked && !body.withdrawn) Say(PacketType::kMfStart);
  }
  // The bus has no words for the rest.
  void operator()(const FailoverAuthRefusal&) {}
  void operator()(const FailoverAuthWithdraw&) {}
  void operator()(const StandRequest&) {}
  void operator()(const SlotMoveStep&) {}
  void operator()(const SlotMoveAnswer&) {}
};

void BusDialect::Impl::Say(LinkId id, const Frame& frame, std::vector<std::string>& out) {
  const auto found = links_.find(id);
  if (found == links_.end()) return;
  Link& link = found->second;
  if (watches_) return Watch(link, frame, out);
  if (const auto* hello = std::get_if<Hello>(&frame)) return Greet(id, link, *hello, out);
  const auto* message = std::get_if<clusterkit::Message>(&frame);
  if (message == nullptr) return;  // A server learns of the end of a link by the end.
  current_epoch_ = message->header.current_epoch;
  progress_ = message->header.progress;
  const PacketHeader header = HeaderOut(message->header, *view_);
  TellOfSuccessor(link, header, out);
  std::visit(Speaker{*this, id, link, header, out}, message->body);
}

// A server answers the PING of a stranger, and does nothing else about it.
void BusDialect::Impl::Watch(Link& link, const Frame& frame, std::vector<std::string>& out) const {
  uint64_t stamp = 0;
  if (const auto* message = std::get_if<clusterkit::Message>(&frame)) {
    const auto* heartbeat = std::get_if<Heartbeat>(&message->body);
    if (heartbeat == nullptr || heartbeat->kind == Heartbeat::Kind::kPong) return;
    stamp = heartbeat->stamp;
  } else if (std::holds_alternative<Goodbye>(frame)) {
    return;
  }
  if (link.asked.size() < kMostAsked) link.asked.push_back({stamp, 0});
  PacketHeader header;
  header.sender = view_->self().id;
  header.message_flags = kTakesExtensions;
  out.push_back(WritePacket({PacketType::kPing, header, Gossip()}));
}

absl::Status BusDialect::Impl::Publish(const Message& message) {
  if (message.channel.size() + message.text.size() > kLongestMessage) {
    return absl::InvalidArgumentError(
        absl::StrCat("a message of ", message.channel.size() + message.text.size(),
                     " bytes with its channel, at most ", kLongestMessage));
  }
  if (view_ == nullptr) return absl::OkStatus();
  const PacketType type = message.sharded ? PacketType::kPublishShard : PacketType::kPublish;
  const Published body{std::string(message.channel), std::string(message.text)};
  const std::string bytes = WritePacket({type, OwnHeader(), body});
  for (const auto& [id, link] : links_) {
    if (!link.dialled || !link.peer) continue;
    const NodeView* peer = view_->Find(*link.peer);
    if (peer == nullptr || (message.sharded && peer->shard != view_->self().shard)) continue;
    transport_->Send(id, bytes);
  }
  return absl::OkStatus();
}

// --- From servers ------------------------------------------------------------------------------

void BusDialect::Impl::Mention(const Packet& packet) {
  const auto mention = [this](const NodeId& id) {
    if (mentioned_.size() < kMostMentioned) mentioned_.insert(id);
  };
  mention(packet.header.sender);
  if (const auto* gossip = std::get_if<Gossip>(&packet.body)) {
    for (const GossipItem& item : gossip->items) mention(item.id);
  }
}

// What a heartbeat says without words, by when and where it comes.
Heartbeat BusDialect::Impl::TimeOf(Link& link, PacketType type, Instant now) {
  Heartbeat heartbeat;
  if (type != PacketType::kPong) {
    const bool meet = type == PacketType::kMeet;
    heartbeat.kind = meet ? Heartbeat::Kind::kMeet : Heartbeat::Kind::kPing;
    heartbeat.stamp = 1;  // The answer repeats it. It only says that there was a question.
  } else {
    heartbeat.kind = Heartbeat::Kind::kPong;
    heartbeat.withholds_lease = now < doubted_until_;
  }
  if (type == PacketType::kPong && link.dialled && !link.asked.empty()) {
    const Asked& asked = link.asked.front();
    heartbeat.stamp = asked.stamp;
    if (view_->Find(*link.peer) != nullptr) claims_heard_[*link.peer] = asked.claim_digest;
    link.asked.pop_front();
  }
  heartbeat.known_claim_digest = ClaimHeardBy(*link.peer);
  return heartbeat;
}

struct BusDialect::Impl::Listener {
  Impl& dialect;
  Link& link;
  const Packet& packet;
  const Instant now;
  Header header;
  std::vector<Frame>& in;

  void Tell(MessageBody body) {
    in.push_back(clusterkit::Message{std::move(header), std::move(body)});
  }

  void operator()(const Gossip& body) {
    Heartbeat heartbeat = dialect.TimeOf(link, packet.type, now);
    heartbeat.gossip = GossipIn(body.items);
    heartbeat.forgotten = ForgottenIn(body.extensions);
    NodeDetails details = DetailsIn(body.extensions);
    ClientEndpointIn(body.extensions, link.ipv6, dialect.transport_->ProvesPeers(), header.client,
                     details);
    header.details_digest = details.Digest();
    if (!details.Empty()) header.details = details;
    // Of a replica that was elected a moment ago the flag is a rest.
    const NodeView* known = dialect.view_->Find(header.sender);
    header.writes_paused = (packet.header.message_flags & kPaused) != 0 && known != nullptr &&
                           known->role == Role::kPrimary;
    Tell(std::move(heartbeat));
  }
  // Servers believe it from any member.
  void operator()(const FailedNode& body) {
    if (body.id == dialect.view_->self().id) return dialect.DoubtLease(now);
    Tell(FailNotice{body.id, dialect.view_->voters()});
  }
  void operator()(const OwnerUpdate& body) {
    SlotUpdate update;
    update.owner = body.owner;
    update.shard = ShardOf(body.owner, *dialect.view_);
    update.config_epoch = Epoch{body.config_epoch};
    update.slots = body.slots;
    Tell(std::move(update));
  }
  void operator()(const Published& body) {
    if (dialect.on_message_ == nullptr) return;
    dialect.on_message_({packet.type == PacketType::kPublishShard, body.channel, body.message});
  }
  void operator()(std::monostate) {
    // A server that has not written yet is at zero. It is no reason to refuse its replica.
    header.progress.synced = true;
    if (packet.type == PacketType::kMfStart) return Tell(PauseRequest{});
    if (packet.type == PacketType::kAuthAck) return HearVote();
    if (packet.type == PacketType::kAuthRequest && packet.header.primary) HearCandidate();
  }
  void HearVote() {
    if (dialect.election_ != header.current_epoch) return;  // For an earlier election.
    Tell(FailoverAuthAck{dialect.view_->self().shard, header.current_epoch});
  }
  void HearCandidate() {
    FailoverAuthRequest request;
    request.epoch = header.current_epoch;
    request.primary = *packet.header.primary;
    request.claim_epoch = header.config_epoch;
    request.slots = packet.header.slots;
    request.round = kLongestRound;
    request.primary_consents = (packet.header.message_flags & kForceAck) != 0;
    const bool replaces_us = request.primary == dialect.view_->self().id;
    if (replaces_us && !request.primary_consents) dialect.DoubtLease(now);
    Tell(std::move(request));
  }
};

void BusDialect::Impl::HearPacket(LinkId id, Link& link, const Packet& packet, Instant now,
                                  std::vector<Frame>& in) {
  if (watches_) Mention(packet);
  const PacketHeader& said = packet.header;
  const auto* gossip = std::get_if<Gossip>(&packet.body);
  // Of a stranger only heartbeats matter, and the core knows what to do with those.
  if (gossip == nullptr && view_->Find(said.sender) == nullptr) return;
  ShardId shard = ShardOf(said.sender, *view_);
  if (gossip != nullptr) {
    const std::optional<ShardId> told = ShardIn(gossip->extensions);
    // That of a replica is its primary's, whatever it says: versions differ on the name.
    shard = told && !said.primary ? *told : ShardOf(said, *view_);
    // Versions that take all extensions say so also if they send none.
    const bool says_so = (said.message_flags & kTakesExtensions) != 0 && gossip->extensions.empty();
    link.takes_extensions = link.takes_extensions || told || says_so;
    link.names_shards = link.names_shards || told;
  }
  if (!link.peer) {
    link.peer = said.sender;
    Hello hello;
    hello.features = 0;
    hello.sender = said.sender;
    hello.shard = shard;
    // The bus does not tell one process of a server from the next. But this node must know itself.
    hello.incarnation = said.sender == view_->self().id ? incarnation_ : 1;
    hello.receiver_host = transport_->LocalHost(id);
    link.ipv6 = hello.receiver_host.find(':') != std::string::npos;
    in.push_back(std::move(hello));
  }
  Header header = HeaderIn(said, shard, progress_.history, /*heartbeat=*/gossip != nullptr);
  std::visit(Listener{*this, link, packet, now, std::move(header), in}, packet.body);
}

absl::Status BusDialect::Impl::Hear(LinkId id, std::string_view bytes, Instant now,
                                    std::vector<Frame>& in) {
  Link& link = links_[id];
  link.stream.Append(bytes);
  while (true) {
    const bool member = watches_ || (link.peer && view_->Find(*link.peer) != nullptr);
    const absl::StatusOr<std::optional<std::string>> next = link.stream.Next(member);
    if (!next.ok()) return next.status();
    if (!next->has_value()) return absl::OkStatus();
    const absl::StatusOr<Packet> packet = ReadPacket(**next);
    if (packet.ok()) {
      HearPacket(id, link, *packet, now, in);
    } else if (!absl::IsUnimplemented(packet.status())) {
      return packet.status();
    }
  }
}

// -----------------------------------------------------------------------------------------------

BusDialect::BusDialect(Transport* transport, Part part, OnMessage on_message)
    : impl_(std::make_unique<Impl>(transport, part, std::move(on_message))) {}
BusDialect::~BusDialect() = default;

absl::Status BusDialect::Publish(const Message& message) { return impl_->Publish(message); }
std::vector<NodeId> BusDialect::TakeMentioned() { return impl_->TakeMentioned(); }
absl::Status BusDialect::OnOptions(const Options& options) { return impl_->OnOptions(options); }
void BusDialect::OnDial(const Dial& dial) { impl_->OnDial(dial); }
void BusDialect::OnClosed(LinkId link) { impl_->OnClosed(link); }
void BusDialect::OnView(std::shared_ptr<const ClusterView> view) { impl_->OnView(std::move(view)); }
void BusDialect::Say(LinkId link, const Frame& frame, std::vector<std::string>& out) {
  impl_->Say(link, frame, out);
}
absl::Status BusDialect::Hear(LinkId link, std::string_view bytes, Instant now,
                              std::vector<Frame>& in) {
  return impl_->Hear(link, bytes, now, in);
}

}  // namespace clusterkit::redis
