// What a node hears of servers of Redis, and what they hear of it.

#include "clusterkit/redis/bus_dialect.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "adapters/redis/packet.h"
#include "adapters/redis/recorded.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit::redis {
namespace {

constexpr LinkId kDialled{7}, kAccepted{8};
constexpr absl::Duration kTimeout = absl::Seconds(2);

struct Wire : Transport {
  absl::Status Listen(const Endpoint&, Handler*) override { return absl::OkStatus(); }
  void Dial(LinkId, const Endpoint&) override {}
  void Send(LinkId link, std::string frame) override { sent.emplace_back(link, std::move(frame)); }
  std::string LocalHost(LinkId) const override { return "10.0.0.9"; }
  void Close(LinkId) override {}
  void Shutdown() override {}

  std::vector<std::pair<LinkId, std::string>> sent;
};

// This node is primary 1 of three.
struct Fixture {
  explicit Fixture(BusDialect::Part part = BusDialect::Part::kMember)
      : dialect(&wire, part, [this](const BusDialect::Message& message) {
          published.push_back(std::string(message.channel) + ":" + std::string(message.text));
        }) {
    options.redis_peers = true;
    options.node_timeout = kTimeout;
    REQUIRE(dialect.OnOptions(options).ok());
    view.Replica(11, 1).Replica(12, 2);
    dialect.OnView(view.As(1));
    dialect.OnDial({kDialled, {"10.0.0.2", 17000}, TestNode(2)});
  }

  Message Own(MessageBody body) const {
    Message message;
    message.header.sender = TestNode(1);
    message.header.config_epoch = message.header.current_epoch = Epoch{1};
    message.header.client.port = 7000;
    message.header.bus.port = 17000;
    message.body = std::move(body);
    return message;
  }
  std::vector<Packet> Say(LinkId link, const Frame& frame) {
    std::vector<std::string> out;
    dialect.Say(link, frame, out);
    std::vector<Packet> packets;
    for (const std::string& bytes : out) packets.push_back(ReadPacket(bytes).value());
    return packets;
  }
  std::vector<Packet> Say(LinkId link, MessageBody body) {
    return Say(link, Frame(Own(std::move(body))));
  }
  // What the node hears.
  std::vector<Frame> Hear(LinkId link, std::string_view bytes, Instant now = At({})) {
    std::vector<Frame> in;
    status = dialect.Hear(link, bytes, now, in);
    return in;
  }
  // A packet of server 2, or of its replica 12.
  std::vector<Frame> Hear(LinkId link, PacketType type, decltype(Packet::body) body = {},
                          uint8_t from = 2, uint64_t epoch = 5, uint8_t flags = 0) {
    Packet packet;
    packet.type = type;
    packet.header.sender = TestNode(from);
    packet.header.current_epoch = epoch;
    packet.header.config_epoch = 2;
    packet.header.slots = ViewBuilder::SlotsOf(2);
    packet.header.message_flags = flags;
    if (from == 12) packet.header.primary = TestNode(2);
    packet.body = std::move(body);
    return Hear(link, WritePacket(packet));
  }
  template <typename Body>
  static const Body& BodyOf(const Frame& frame) {
    return std::get<Body>(std::get<Message>(frame).body);
  }

  Wire wire;
  Options options;
  std::vector<std::string> published;
  BusDialect dialect;
  ViewBuilder view{3};
  absl::Status status;
};

Heartbeat Ping(uint64_t stamp) {
  Heartbeat ping;
  ping.stamp = stamp;
  return ping;
}
Heartbeat Pong(uint64_t stamp) {
  Heartbeat pong;
  pong.kind = Heartbeat::Kind::kPong;
  pong.stamp = stamp;
  return pong;
}

// --- Who is there ---

TEST_CASE("a node greets a server that it knows with a PING") {
  Fixture f;
  const std::vector<Packet> said = f.Say(kDialled, Hello{});
  REQUIRE(said.size() == 1);
  CHECK(said[0].type == PacketType::kPing);
  CHECK(said[0].header.sender == TestNode(1));
  CHECK(said[0].header.slots == ViewBuilder::SlotsOf(1));
}

TEST_CASE("a node introduces itself with a MEET that has its address") {
  Fixture f;
  f.dialect.OnDial({LinkId{9}, {"10.0.0.2", 17000}, std::nullopt});
  const std::vector<Packet> said = f.Say(LinkId{9}, Hello{});
  REQUIRE(said.size() == 1);
  CHECK(said[0].type == PacketType::kMeet);
  // Some servers end when they have to ask a socket that is gone.
  CHECK(said[0].header.ip == "10.0.0.9");
  Heartbeat again;
  again.kind = Heartbeat::Kind::kMeet;
  // A second handshake on one link ends others.
  CHECK(f.Say(LinkId{9}, again).at(0).type == PacketType::kPing);
}

TEST_CASE("a node tells the address that an operator has set, and no other") {
  Fixture f;
  CHECK(f.Say(kDialled, Ping(1)).at(0).header.ip.empty());
  f.options.bus.host = "10.0.0.77";
  REQUIRE(f.dialect.OnOptions(f.options).ok());
  CHECK(f.Say(kDialled, Ping(1)).at(0).header.ip == "10.0.0.77");
  f.options.bus.host = std::string(46, 'n');  // The bus has no place for it.
  REQUIRE(f.dialect.OnOptions(f.options).ok());
  CHECK(f.Say(kDialled, Ping(1)).at(0).header.ip.empty());
}

TEST_CASE("a member needs the option that goes with the protocol") {
  Fixture f;
  CHECK(absl::IsInvalidArgument(f.dialect.OnOptions(Options())));
}

TEST_CASE("who was dialled speaks first") {
  Fixture f;
  REQUIRE(f.Hear(kAccepted, PacketType::kPing, Gossip()).size() == 2);
  CHECK(f.Say(kAccepted, Hello{}).empty());
}

TEST_CASE("the first packet of a link says who is there") {
  Fixture f;
  const std::vector<Frame> heard = f.Hear(kAccepted, Recorded("ping_primary"));
  REQUIRE(heard.size() == 2);
  const auto& hello = std::get<Hello>(heard[0]);
  const Header& header = std::get<Message>(heard[1]).header;
  CHECK(hello.sender == header.sender);
  CHECK(hello.receiver_host == "10.0.0.9");
  CHECK(hello.features == 0);
  CHECK(header.role == Role::kPrimary);
  CHECK_FALSE(header.claim->Empty());
  CHECK(f.Hear(kAccepted, Recorded("ping_primary")).size() == 1);
}

TEST_CASE("a node that has dialled itself hears its own incarnation") {
  Fixture f;
  Hello hello;
  hello.incarnation = 77;
  f.Say(kDialled, hello);
  const std::vector<Frame> heard = f.Hear(kAccepted, PacketType::kPing, Gossip(), /*from=*/1);
  CHECK(std::get<Hello>(heard.at(0)).incarnation == 77);
}

TEST_CASE("a replica owns nothing, and is of the shard of its primary") {
  Fixture f;
  const std::vector<Frame> heard = f.Hear(kAccepted, PacketType::kPing, Gossip(), /*from=*/12);
  const Header& header = std::get<Message>(heard.at(1)).header;
  CHECK(header.role == Role::kReplica);
  CHECK(header.claim_digest == 0);
  CHECK(header.shard == TestShard(2));
}

TEST_CASE("a replica that was reset begins a shard of its own") {
  Fixture f;
  Packet packet{PacketType::kPing, {}, Gossip()};
  packet.header.sender = TestNode(12);
  const std::vector<Frame> heard = f.Hear(kAccepted, WritePacket(packet));
  const ShardId shard = std::get<Message>(heard.at(1)).header.shard;
  for (const uint8_t n : {1, 2, 3}) CHECK(shard != TestShard(n));
}

// --- Questions and answers ---

TEST_CASE("answers belong to questions in their order") {
  Fixture f;
  f.Say(kDialled, Ping(11));
  f.Say(kDialled, Ping(12));
  for (const uint64_t stamp : {11, 12, 0}) {
    const std::vector<Frame> heard = f.Hear(kDialled, PacketType::kPong, Gossip());
    CHECK(f.BodyOf<Heartbeat>(heard.back()).stamp == stamp);
  }
}

TEST_CASE("a server is told nothing that it could take for an answer") {
  Fixture f;
  const std::vector<Frame> heard = f.Hear(kAccepted, PacketType::kPing, Gossip());
  CHECK(f.Say(kAccepted, Pong(0)).empty());
  CHECK(f.Say(kAccepted, ProgressReport{}).empty());
  CHECK(f.Say(kAccepted, SuspicionReport{}).empty());
  const uint64_t stamp = f.BodyOf<Heartbeat>(heard.back()).stamp;
  CHECK(f.Say(kAccepted, Pong(stamp)).at(0).type == PacketType::kPong);
  CHECK(f.Say(kDialled, Pong(0)).at(0).type == PacketType::kPong);
}

TEST_CASE("a server holds the claim that the PING before its answer had") {
  Fixture f;
  f.Say(kDialled, Ping(11));
  const uint64_t own = ViewBuilder::SlotsOf(1).Digest();
  const std::vector<Frame> heard = f.Hear(kDialled, PacketType::kPong, Gossip());
  CHECK(f.BodyOf<Heartbeat>(heard.back()).known_claim_digest == own);
  const std::vector<Frame> asked = f.Hear(kAccepted, PacketType::kPing, Gossip());
  CHECK(f.BodyOf<Heartbeat>(asked.back()).known_claim_digest == own);
}

// --- Failure ---

TEST_CASE("a suspicion travels both ways") {
  Fixture f;
  const std::vector<Frame> heard = f.Hear(kAccepted, Recorded("ping_pfail"));
  const auto& gossip = f.BodyOf<Heartbeat>(heard.back()).gossip;
  CHECK(std::any_of(gossip.begin(), gossip.end(),
                    [](const GossipEntry& entry) { return entry.health == Health::kPfail; }));
  const Packet said = f.Say(kDialled, SuspicionReport{{{TestNode(3), true}}}).at(0);
  CHECK(said.type == PacketType::kPong);
  CHECK(std::get<Gossip>(said.body).items.at(0).flags == (kPrimary | kSuspected));
}

TEST_CASE("servers believe a FAIL without proof, and so does a node among them") {
  Fixture f;
  f.Hear(kAccepted, PacketType::kPing, Gossip());
  const std::vector<Frame> heard = f.Hear(kAccepted, PacketType::kFail, FailedNode{TestNode(3)});
  CHECK(f.BodyOf<FailNotice>(heard.at(0)).reporters.size() == 3);
}

TEST_CASE("a primary that may be replaced counts no answers towards its lease") {
  Fixture f;
  const auto withheld = [&f](Instant now) {
    Packet pong{PacketType::kPong, {}, Gossip()};
    pong.header.sender = TestNode(2);
    return f.BodyOf<Heartbeat>(f.Hear(kDialled, WritePacket(pong), now).back()).withholds_lease;
  };
  CHECK_FALSE(withheld(At({})));
  SECTION("because it hears of its own failure") {
    CHECK(f.Hear(kAccepted, PacketType::kFail, FailedNode{TestNode(1)}).size() == 1);
  }
  SECTION("because its replica asks for votes") {
    Packet request{PacketType::kAuthRequest, {}, {}};
    request.header.sender = TestNode(11);
    request.header.primary = TestNode(1);
    f.Hear(kAccepted, WritePacket(request));
  }
  CHECK(withheld(At(2 * kTimeout - absl::Milliseconds(1))));
  CHECK_FALSE(withheld(At(2 * kTimeout)));
}

TEST_CASE("what a node hears from strangers is only that they are there") {
  Fixture f;
  f.Hear(kAccepted, PacketType::kPing, Gossip(), /*from=*/99);
  CHECK(f.Hear(kAccepted, PacketType::kFail, FailedNode{TestNode(3)}, 99).empty());
  CHECK(f.Hear(kAccepted, PacketType::kPublish, Published{"news", "false"}, 99).empty());
  CHECK(f.published.empty());
  std::string long_packet = Recorded("publish").substr(0, 2256);
  long_packet[5] = '\x02';  // More than 128 KiB.
  f.Hear(kAccepted, long_packet);
  CHECK(absl::IsResourceExhausted(f.status));
}

TEST_CASE("a doubt about the lease ends with the role") {
  Fixture f;
  f.Hear(kAccepted, PacketType::kPing, Gossip());
  f.Hear(kAccepted, PacketType::kFail, FailedNode{TestNode(1)});
  f.view[1].role = Role::kReplica;
  f.dialect.OnView(f.view.As(1));
  f.view[1].role = Role::kPrimary;
  f.dialect.OnView(f.view.As(1));
  const std::vector<Frame> heard = f.Hear(kDialled, PacketType::kPong, Gossip());
  CHECK_FALSE(f.BodyOf<Heartbeat>(heard.back()).withholds_lease);
}

// --- Elections ---

TEST_CASE("a candidate tells voters that its primary has failed before it asks them") {
  Fixture f;
  FailoverAuthRequest request;
  request.epoch = Epoch{9};
  request.primary = TestNode(2);
  request.claim_epoch = Epoch{4};
  request.slots = ViewBuilder::SlotsOf(2);
  std::vector<Packet> said = f.Say(kDialled, request);
  REQUIRE(said.size() == 2);
  CHECK(std::get<FailedNode>(said[0].body).id == TestNode(2));
  CHECK(said[1].type == PacketType::kAuthRequest);
  CHECK(said[1].header.current_epoch == 9);
  CHECK(said[1].header.config_epoch == 4);
  CHECK(said[1].header.slots == request.slots);
  CHECK((said[1].header.message_flags & kForceAck) == 0);
  // By the next try the primary may be back.
  request.epoch = Epoch{10};
  CHECK(f.Say(kDialled, request).size() == 1);
  f.view.Set(2, Health::kFail);
  f.dialect.OnView(f.view.As(1));
  CHECK(f.Say(kDialled, request).size() == 1);
  // It was, and has failed again.
  f.view.Set(2, Health::kOnline);
  f.dialect.OnView(f.view.As(1));
  CHECK(f.Say(kDialled, request).size() == 2);
  request.primary_consents = true;
  said = f.Say(kDialled, request);
  REQUIRE(said.size() == 1);
  CHECK((said[0].header.message_flags & kForceAck) != 0);
}

TEST_CASE("a vote counts for the election that it was given in, and for no other") {
  Fixture f;
  FailoverAuthRequest request;
  request.epoch = Epoch{9};
  request.primary = TestNode(2);
  f.Say(kDialled, request);
  f.Hear(kAccepted, PacketType::kPing, Gossip());
  CHECK(f.Hear(kAccepted, PacketType::kAuthAck, {}, 2, /*epoch=*/8).empty());
  const std::vector<Frame> heard = f.Hear(kAccepted, PacketType::kAuthAck, {}, 2, /*epoch=*/9);
  CHECK(f.BodyOf<FailoverAuthAck>(heard.at(0)).epoch == Epoch{9});
  CHECK(f.BodyOf<FailoverAuthAck>(heard.at(0)).shard == TestShard(1));
  // Its own vote names the election, whatever epoch it knows by now.
  CHECK(f.Say(kDialled, FailoverAuthAck{TestShard(2), Epoch{7}}).at(0).header.current_epoch == 7);
}

TEST_CASE("a replica of a server asks for a vote") {
  Fixture f;
  f.Hear(kAccepted, PacketType::kPing, Gossip(), 12);
  const std::vector<Frame> heard =
      f.Hear(kAccepted, PacketType::kAuthRequest, {}, 12, /*epoch=*/9, kForceAck);
  const auto& request = f.BodyOf<FailoverAuthRequest>(heard.at(0));
  CHECK(request.epoch == Epoch{9});
  CHECK(request.primary == TestNode(2));
  CHECK(request.claim_epoch == Epoch{2});
  CHECK(request.slots == ViewBuilder::SlotsOf(2));
  CHECK(request.primary_consents);
  CHECK(std::get<Message>(heard.at(0)).header.progress.synced);
}

TEST_CASE("a primary is asked once to pause, until the request is withdrawn") {
  Fixture f;
  CHECK(f.Say(kDialled, PauseRequest{}).at(0).type == PacketType::kMfStart);
  CHECK(f.Say(kDialled, PauseRequest{}).empty());
  CHECK(f.Say(kDialled, PauseRequest{.withdrawn = true}).empty());
  CHECK(f.Say(kDialled, PauseRequest{}).size() == 1);
  // It has become a replica and a primary since.
  for (const Role role : {Role::kReplica, Role::kPrimary}) {
    f.view[1].role = role;
    f.dialect.OnView(f.view.As(1));
  }
  CHECK(f.Say(kDialled, PauseRequest{}).size() == 1);
}

TEST_CASE("a primary hears that it is to pause, and who has slots of its own") {
  Fixture f;
  f.Hear(kAccepted, PacketType::kPing, Gossip(), 12);
  const std::vector<Frame> asked = f.Hear(kAccepted, PacketType::kMfStart, {}, 12);
  CHECK_FALSE(f.BodyOf<PauseRequest>(asked.at(0)).withdrawn);
  const OwnerUpdate told{9, TestNode(3), ViewBuilder::SlotsOf(1)};
  const std::vector<Frame> heard = f.Hear(kAccepted, PacketType::kUpdate, told, 12);
  const auto& update = f.BodyOf<SlotUpdate>(heard.at(0));
  CHECK(update.owner == TestNode(3));
  CHECK(update.shard == TestShard(3));
  CHECK(update.config_epoch == Epoch{9});
  CHECK(update.slots == ViewBuilder::SlotsOf(1));
}

TEST_CASE("a primary that has paused says at which offset") {
  Fixture f;
  std::vector<Frame> heard =
      f.Hear(kAccepted, PacketType::kPing, Gossip(), 2, 5, kPaused | kTakesExtensions);
  CHECK(std::get<Message>(heard.back()).header.writes_paused);
  // A replica that has just been elected still sets the flag.
  f.Hear(LinkId{9}, PacketType::kPing, Gossip(), 12);
  Packet elected{PacketType::kPong, {}, Gossip()};
  elected.header.sender = TestNode(12);
  elected.header.slots = ViewBuilder::SlotsOf(2);
  elected.header.message_flags = kPaused;
  heard = f.Hear(LinkId{9}, WritePacket(elected));
  CHECK_FALSE(std::get<Message>(heard.back()).header.writes_paused);
  CHECK(std::get<Message>(heard.back()).header.shard == TestShard(2));
  Message own = f.Own(Ping(1));
  own.header.writes_paused = true;
  own.header.progress = {Epoch{1}, 4711, true};
  const Packet said = f.Say(kDialled, Frame(own)).at(0);
  CHECK((said.header.message_flags & kPaused) != 0);
  CHECK(said.header.offset == 4711);
}

TEST_CASE("a node that becomes a replica first tells who has its slots now") {
  Fixture f;
  f.Say(kDialled, Ping(1));
  f.view[1].role = Role::kReplica;
  f.view[1].primary = TestNode(11);
  f.view[11].role = Role::kPrimary;
  f.view[11].primary.reset();
  f.view[11].config_epoch = Epoch{9};
  f.view[11].slot_count = 100;
  f.view.slots().MoveAll(TestNode(1), TestNode(11));
  f.dialect.OnView(f.view.As(1));
  Message own = f.Own(Ping(2));
  own.header.role = Role::kReplica;
  own.header.primary = TestNode(11);
  const std::vector<Packet> said = f.Say(kDialled, Frame(own));
  REQUIRE(said.size() == 2);
  CHECK(said[0].header.config_epoch < 9);  // Or a server would not let the slots go.
  const auto& update = std::get<OwnerUpdate>(said[0].body);
  CHECK(update.owner == TestNode(11));
  CHECK(update.config_epoch == 9);
  CHECK(update.slots == ViewBuilder::SlotsOf(1));
  CHECK(f.Say(kDialled, Frame(own)).size() == 1);
}

TEST_CASE("a request for votes that was late does not make a primary a replica again") {
  Fixture f;
  f.Hear(kAccepted, PacketType::kPing, Gossip());
  Packet late{PacketType::kAuthRequest, {}, {}};
  late.header.sender = TestNode(2);
  late.header.primary = TestNode(1);
  const auto version = [](const std::vector<Frame>& frames) {
    return std::get<Message>(frames.back()).header.facts_version;
  };
  const std::vector<Frame> heard = f.Hear(kAccepted, WritePacket(late));
  CHECK(version(heard) < version(f.Hear(kAccepted, PacketType::kPing, Gossip())));
  CHECK(f.BodyOf<FailoverAuthRequest>(heard.at(0)).primary == TestNode(1));
}

// --- Extensions ---

TEST_CASE("servers that know host names only get no other extension") {
  Fixture f;
  f.view[1].details = {"one.example", "one", {}};
  f.dialect.OnView(f.view.As(1));
  const auto types = [&] {
    std::vector<uint16_t> found;
    const Packet ping = f.Say(kDialled, Ping(1)).at(0);
    for (const Extension& each : std::get<Gossip>(ping.body).extensions) {
      CHECK(each.content.size() % 8 == 0);
      found.push_back(each.type);
    }
    return found;
  };
  CHECK(types() == std::vector<uint16_t>{Extension::kHostname});
  f.Hear(kDialled, PacketType::kPong, Gossip(), 2, 5, kTakesExtensions);
  CHECK(types() == std::vector<uint16_t>{Extension::kHostname, Extension::kHumanName});
}

TEST_CASE("a primary names its shard to servers that name theirs, and a replica names none") {
  Fixture f;
  Message ping = f.Own(Ping(1));
  const auto extensions = [&] {
    return std::get<Gossip>(f.Say(kDialled, Frame(ping)).at(0).body).extensions;
  };
  f.Hear(kDialled, PacketType::kPong, Gossip{{}, {{Extension::kShardId, TestShard(2).ToHex()}}}, 2,
         5, kTakesExtensions);
  REQUIRE(extensions().size() == 1);
  CHECK(extensions()[0].type == Extension::kShardId);
  CHECK(extensions()[0].content == TestShard(1).ToHex());
  ping.header.role = Role::kReplica;
  ping.header.primary = TestNode(2);
  CHECK(extensions().empty());
}

TEST_CASE("a primary names its shard to its own replica, which may succeed it") {
  Fixture f;
  f.Hear(kAccepted, PacketType::kPing, Gossip(), 11, 5, kTakesExtensions);
  const Packet said = f.Say(kAccepted, Pong(1)).at(0);
  CHECK(std::get<Gossip>(said.body).extensions.at(0).content == TestShard(1).ToHex());
}

TEST_CASE("a node that was forgotten is forgotten on both sides") {
  Fixture f;
  f.Hear(kDialled, PacketType::kPong, Gossip(), 2, 5, kTakesExtensions);
  Heartbeat ping = Ping(1);
  ping.forgotten = {{TestNode(3), absl::Seconds(40), absl::Seconds(20)}};
  const Packet said = f.Say(kDialled, ping).at(0);
  const std::vector<Frame> heard =
      f.Hear(kAccepted, PacketType::kPing, std::get<Gossip>(said.body));
  CHECK(f.BodyOf<Heartbeat>(heard.back()).forgotten == ping.forgotten);
}

// --- Bytes ---

TEST_CASE("packets are cut from the stream, and those without a meaning here are passed over") {
  Fixture f;
  const std::string stream =
      Recorded("ping_primary") + Recorded("module") + Recorded("ping_replica");
  std::vector<Frame> heard;
  for (size_t at = 0; at < stream.size(); at += 1000) {
    for (Frame& frame : f.Hear(kAccepted, std::string_view(stream).substr(at, 1000))) {
      heard.push_back(std::move(frame));
    }
  }
  CHECK(heard.size() == 3);  // A hello and two heartbeats.
  CHECK(f.status.ok());
}

TEST_CASE("what is no packet of the bus is told") {
  Fixture f;
  f.Hear(kAccepted, "-ERR unknown command\r\n");
  CHECK_FALSE(f.status.ok());
}

TEST_CASE("a published message of any length takes a limited memory") {
  Fixture f;
  f.Hear(kAccepted, PacketType::kPing, Gossip());  // A member.
  std::string head = Recorded("publish").substr(0, 2256);
  head[4] = '\x01';  // 16 MiB
  f.Hear(kAccepted, head);
  CHECK(f.status.ok());
  const size_t length =
      (size_t{1} << 24) + (static_cast<uint8_t>(head[6]) << 8) + static_cast<uint8_t>(head[7]);
  const std::string more(1 << 16, 'x');
  for (size_t left = length - head.size(); left > 0; left -= std::min(left, more.size())) {
    f.Hear(kAccepted, std::string_view(more).substr(0, left));
    REQUIRE(f.status.ok());
  }
  CHECK(f.Hear(kAccepted, PacketType::kPing, Gossip()).size() == 1);
}

TEST_CASE("a message that was published at another server is passed on") {
  Fixture f;
  f.Hear(kAccepted, PacketType::kPing, Gossip());
  CHECK(f.Hear(kAccepted, PacketType::kPublish, Published{"news", "hello"}).empty());
  CHECK(f.published == std::vector<std::string>{"news:hello"});
}

TEST_CASE("messages go to servers by the links that this node has dialled") {
  Fixture f;
  f.Hear(kAccepted, PacketType::kPing, Gossip());
  f.Hear(kDialled, PacketType::kPong, Gossip());
  REQUIRE(f.dialect.Publish({false, "news", "hello"}).ok());
  REQUIRE(f.wire.sent.size() == 1);
  CHECK(f.wire.sent[0].first == kDialled);
  const Packet packet = ReadPacket(f.wire.sent[0].second).value();
  const auto& said = std::get<Published>(packet.body);
  CHECK(said.channel == "news");
  CHECK(said.message == "hello");
  // A shard's message stays in the shard.
  REQUIRE(f.dialect.Publish({true, "news", "hello"}).ok());
  CHECK(f.wire.sent.size() == 1);
  const std::string long_text(BusDialect::kLongestMessage, 'x');
  CHECK(absl::IsInvalidArgument(f.dialect.Publish({false, "n", long_text})));
}

// --- A watcher ---

TEST_CASE("a watcher says nothing but PING, and nothing of itself") {
  Fixture f(BusDialect::Part::kWatcher);
  for (const Frame& frame : {Frame(Hello{}), Frame(f.Own(Ping(3)))}) {
    const std::vector<Packet> said = f.Say(kDialled, frame);
    REQUIRE(said.size() == 1);
    CHECK(said[0].type == PacketType::kPing);
    CHECK(said[0].header.slots.Empty());
  }
  CHECK(f.Say(kDialled, FailNotice{TestNode(3), {}}).empty());
  CHECK(f.Say(kDialled, Pong(1)).empty());
}

TEST_CASE("a server that speaks of ever more nodes takes a limited memory") {
  Fixture f(BusDialect::Part::kWatcher);
  const Packet recorded = ReadPacket(Recorded("ping_gossip")).value();
  const GossipItem item = std::get<Gossip>(recorded.body).items.at(0);
  for (uint8_t packet = 0; packet < 26; ++packet) {
    Gossip gossip;
    gossip.items.assign(4000, item);
    for (size_t i = 0; i < gossip.items.size(); ++i) {
      gossip.items[i].id.bytes = {packet, static_cast<uint8_t>(i >> 8), static_cast<uint8_t>(i)};
    }
    f.Hear(kDialled, PacketType::kPong, gossip);
  }
  CHECK(f.dialect.TakeMentioned().size() == BusDialect::kMostMentioned);
}

}  // namespace
}  // namespace clusterkit::redis
