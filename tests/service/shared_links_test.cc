// What a peer can make the shared links of a process hold.

#include "service/shards/shared_links.h"

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "service/bytes.h"
#include "service/deployed.h"
#include "service/replication/peer_links.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {
namespace {

// Dials the only node of a cluster, as another process with many shards would.
struct Caller final : Transport::Handler {
  explicit Caller(const std::string& greeting = "clusterkit shards 1") {
    REQUIRE(fleet.Settle() == kFine);
    const Endpoint node = {fleet.cluster.BusOf("n0").host, kCopiesPort};
    transport = fleet.cluster.NewTransport("n0");
    REQUIRE(transport->Listen({node.host, 1}, this).ok());
    transport->Dial(LinkId{1}, node);
    Send("");
    Send(greeting);
  }
  void Send(const std::string& frame) {
    if (!frame.empty()) transport->Send(LinkId{1}, frame);
    fleet.cluster.Advance(absl::Milliseconds(2));
  }
  static std::string Part(uint64_t kind, uint64_t channel, std::string_view bytes) {
    BytesWriter out;
    out.Number(kind);
    out.Number(channel);
    out.Bytes(bytes);
    return out.Take();
  }
  std::string Open(uint64_t channel) const {
    const std::string id(shard.bytes.begin(), shard.bytes.end());
    return Part(0, channel, id);
  }

  LinkId OnAccept(const std::string& /*peer_host*/) override { return LinkId{2}; }
  void OnLinkUp(LinkId /*link*/) override {}
  void OnLinkDown(LinkId /*link*/, LinkDownCause /*cause*/, const absl::Status& /*why*/) override {
    hung_up = true;
  }
  void OnFrame(LinkId /*link*/, std::string_view frame) override { heard += frame; }
  void OnBadFrame(LinkId /*link*/, const absl::Status& /*error*/) override {}

  static constexpr uint16_t kCopiesPort = 7001;
  Deployed fleet{
      {.nodes = 1, .prepare = [](sim::Site& site) { site.options.copies_port = kCopiesPort; }}};
  std::unique_ptr<Transport> transport;
  ShardId shard;
  std::string heard;
  bool hung_up = false;
};

TEST_CASE("shared links hang up on a peer that breaks their format, or says nothing") {
  CHECK(Caller("hello").hung_up);
  Caller caller;
  CHECK_FALSE(caller.hung_up);
  SECTION("an unknown kind") { caller.Send(Caller::Part(5, 1, "x")); }
  SECTION("a ping from the end that has dialled") { caller.Send(Caller::Part(3, 1, "")); }
  SECTION("the answer to a ping that was not sent") { caller.Send(Caller::Part(4, 1, "")); }
  SECTION("a part longer than a frame") {
    const std::string part = Caller::Part(1, 1, std::string(size_t{3} << 20, 'x'));
    caller.Send(part.substr(0, size_t{1} << 20));
    CHECK_FALSE(caller.hung_up);
    caller.Send(part.substr(size_t{1} << 20, 100));
  }
  SECTION("silence") { caller.fleet.cluster.Advance(absl::Seconds(2)); }
  CHECK(caller.hung_up);
  CHECK(caller.fleet.TakesWrites());
}

TEST_CASE("shared links close a channel to an unknown shard, and one beyond the limit") {
  Caller caller;
  caller.Send(caller.Open(9999));
  CHECK(std::exchange(caller.heard, "") == Caller::Part(2, 9999, ""));
  caller.shard = caller.fleet.service("n0").shards().front().id;
  std::string opens;
  for (uint64_t n = 0; n <= SharedLinks::kMaxChannels; ++n) opens += caller.Open(n);
  caller.Send(opens);
  CHECK(caller.heard.starts_with(Caller::Part(2, SharedLinks::kMaxChannels, "")));
  CHECK_FALSE(caller.hung_up);
}

// The primaries of two shards, and their follower, which has dialled.
struct Pinging final : Transport, Transport::Handler {
  using Rounds = std::vector<uint64_t>;

  Pinging() {
    context.Start(&fleet.cluster.node("n0"));
    connection = links.OnAccept("127.0.0.1");
    links.OnFrame(connection, "clusterkit shards 1");
    for (const uint8_t number : {1, 2}) {
      ShardId shard;
      shard.bytes.fill(number);
      ports.emplace_back(links, shard, [this](LinkId, uint64_t round) { rounds.push_back(round); });
      REQUIRE(ports.back().Listen({}, this).ok());
      Hear(0, number, std::string(shard.bytes.begin(), shard.bytes.end()));
    }
  }
  Rounds Hear(uint64_t kind, uint64_t channel, std::string_view bytes = "") {
    links.OnFrame(connection, Caller::Part(kind, channel, bytes));
    return std::exchange(rounds, {});
  }
  bool Ask(size_t shard, uint64_t round) { return ports[shard].Ping(LinkId{1}, round); }
  std::string Flush() {
    links.SendAfter([] {});
    return std::exchange(sent, "");
  }

  absl::Status Listen(const Endpoint& /*at*/, Transport::Handler* /*handler*/) override {
    return {};
  }
  void Dial(LinkId /*link*/, const Endpoint& /*to*/) override {}
  void Send(LinkId /*link*/, std::string frame) override { sent += frame; }
  void Close(LinkId /*link*/) override {}
  void Shutdown() override {}
  LinkId OnAccept(const std::string& /*peer_host*/) override { return LinkId{1}; }
  void OnLinkUp(LinkId /*link*/) override {}
  void OnLinkDown(LinkId /*link*/, LinkDownCause /*cause*/, const absl::Status& /*why*/) override {}
  void OnFrame(LinkId /*link*/, std::string_view /*frame*/) override {}
  void OnBadFrame(LinkId /*link*/, const absl::Status& /*error*/) override {}

  Deployed fleet{{.nodes = 1}};
  ServiceContext context{{}, {this, [] { return Instant(); }, [](const std::function<void()>&) {}}};
  SharedLinks links{context};
  std::deque<SharedLinks::Port> ports;
  LinkId connection;
  std::string sent;
  Rounds rounds;
};

TEST_CASE("one ping confirms the earlier rounds of all shards whose channels are still open") {
  Pinging node;
  REQUIRE((node.Ask(0, 10) && node.Ask(1, 20)));
  CHECK(node.Flush() == Caller::Part(3, 1, ""));
  REQUIRE((node.Ask(0, 11) && node.Ask(1, 21)));
  CHECK(node.Flush() == Caller::Part(3, 2, ""));
  CHECK(node.Hear(4, 1) == Pinging::Rounds{10, 20});
  node.Hear(2, 1);
  CHECK(node.Hear(4, 2) == Pinging::Rounds{21});
  CHECK(node.Flush().empty());
}

TEST_CASE("a peer that answers no ping gets only so many") {
  Pinging node;
  size_t asked = 0;
  while (asked <= SharedLinks::kMaxPingedRounds && node.Ask(0, asked)) ++asked;
  CHECK(asked == SharedLinks::kMaxPingedRounds);
}

// Both ends of a PeerLinks.
struct FrameSizes final : Transport, PeerLinks::Receiver {
  absl::Status Listen(const Endpoint& /*at*/, Handler* /*handler*/) override { return {}; }
  void Dial(LinkId /*link*/, const Endpoint& /*to*/) override {}
  void Send(LinkId /*link*/, std::string frame) override { sizes.push_back(frame.size()); }
  void Close(LinkId /*link*/) override {}
  void Shutdown() override {}
  void OnLinkUp(LinkId /*link*/) override { sizes.clear(); }
  void OnLinkDown(LinkId /*link*/) override {}
  void OnMessage(LinkId /*link*/, CopyMessage /*message*/, size_t /*bytes*/) override {}

  std::vector<size_t> sizes;
};

TEST_CASE("only the first frame after a link is up is short, whatever was sent before") {
  Deployed fleet({.nodes = 1});
  Node& node = fleet.cluster.node("n0");
  FrameSizes frames;
  ServiceContext context({}, {&frames, [] { return Instant(); }, nullptr});
  context.Start(&node);
  PeerLinks links(context, frames);
  const LinkId link = links.NewId();
  const SlotsMessage message{{{SlotId{1}, std::string(10000, 'x')}}};
  links.Dial(link, {});
  links.Send(link, ConfirmMessage());
  links.OnLinkUp(link);
  links.Send(link, message);
  links.Send(link, message);
  REQUIRE(frames.sizes.size() == 3);
  CHECK(frames.sizes[0] == node.options().max_first_frame_bytes);
  CHECK(frames.sizes[2] > 10000);
}

}  // namespace
}  // namespace clusterkit::deployment_test
