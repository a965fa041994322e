// Addresses of nodes that announce no host, where the simulator's network is too plain: NAT,
// several interfaces, loopback.

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

constexpr uint16_t kUnannouncedPort = 17000;

// A core that announces no host. The test plays its peers and its network.
class Unannounced {
 public:
  Unannounced() {
    Options options = Options::Loopback();
    options.bus = options.client = {"", kUnannouncedPort};
    core_ = *NodeCore::Create(options, std::nullopt, /*seed=*/1, now_);
    core_->SetThorough(true);
    CarryOut();
  }

  // Each returns the link. `own_host`: as the peer names this node in its hello.
  LinkId Accept(uint8_t peer, const std::string& from, const std::string& own_host) {
    const LinkId link = core_->OnAccept(from, now_);
    Greet(link, peer, own_host);
    return link;
  }
  LinkId Answer(uint8_t peer, const std::string& at, const std::string& own_host) {
    const auto dial = std::find_if(dials_.rbegin(), dials_.rend(),
                                   [&at](const Dial& each) { return each.to.host == at; });
    REQUIRE(dial != dials_.rend());
    const LinkId link = dial->link;
    core_->OnLinkUp(link, now_);
    Greet(link, peer, own_host);
    return link;
  }
  // The peer introduces itself from `host`, and answers there.
  std::pair<LinkId, LinkId> Join(uint8_t peer, const std::string& host,
                                 const std::string& own_host) {
    const LinkId inbound = Accept(peer, host, own_host);
    Heartbeat meet;
    meet.kind = Heartbeat::Kind::kMeet;
    Hear(inbound, peer, meet);
    return {inbound, Answer(peer, host, own_host)};
  }
  void Hear(LinkId link, uint8_t peer, const Heartbeat& heartbeat = {}) {
    Header header;
    header.sender = TestNode(peer);
    header.shard = TestShard(peer);
    header.bus = header.client = {announced_by_peers, kUnannouncedPort};
    core_->OnFrame(link, Message{header, heartbeat}, now_);
    CarryOut();
  }
  void HearPong(LinkId link, uint8_t peer) {
    Heartbeat pong;
    pong.kind = Heartbeat::Kind::kPong;
    pong.stamp = static_cast<uint64_t>(absl::ToInt64Nanoseconds(now_.since_origin));
    Hear(link, peer, pong);
  }
  void HearOf(LinkId link, uint8_t teller, uint8_t node, const std::string& host) {
    Heartbeat heartbeat;
    heartbeat.gossip.resize(1);
    heartbeat.gossip[0].id = TestNode(node);
    heartbeat.gossip[0].bus = heartbeat.gossip[0].client = {host, kUnannouncedPort};
    Hear(link, teller, heartbeat);
  }
  void Break(LinkId link) {
    core_->OnLinkDown(link, LinkDownCause::kReset, now_);
    CarryOut();
  }
  void Advance(absl::Duration time = absl::Milliseconds(150)) {
    for (const Instant end = now_ + time; now_ < end;) {
      now_ = std::min(end, core_->NextDeadline());
      core_->OnTick(now_);
      CarryOut();
    }
  }

  const NodeView& Peer(uint8_t peer) const { return *core_->view().Find(TestNode(peer)); }
  const std::string& OwnHost() const { return core_->view().self().client.host; }
  auto DialsTo(const std::string& host) const {
    return std::count_if(dials_.begin(), dials_.end(),
                         [&host](const Dial& dial) { return dial.to.host == host; });
  }

  std::string announced_by_peers;
  uint64_t incarnation_of_peers = 1;

 private:
  void Greet(LinkId link, uint8_t peer, const std::string& own_host) {
    Hello hello;
    hello.sender = TestNode(peer);
    hello.incarnation = incarnation_of_peers;
    hello.receiver_host = own_host;
    core_->OnFrame(link, hello, now_);
    CarryOut();
  }
  void CarryOut() {
    for (Ready ready = core_->TakeReady(); !ready.empty(); ready = core_->TakeReady()) {
      dials_.insert(dials_.end(), ready.dials.begin(), ready.dials.end());
      if (ready.save) core_->OnSaved(ready.save->number, now_);
    }
  }

  Instant now_ = At(absl::Seconds(1));
  std::unique_ptr<NodeCore> core_;
  std::vector<Dial> dials_;
};

TEST_CASE("a peer that answers at its address stays there, wherever its links come from") {
  Unannounced node;
  const LinkId outbound = node.Join(2, "10.0.0.2", "10.0.0.1").second;
  node.Advance();
  node.Hear(node.Accept(2, "192.0.2.1", "10.0.0.1"), 2);
  node.HearPong(outbound, 2);
  node.Advance();
  CHECK(node.Peer(2).client.host == "10.0.0.2");
  CHECK(node.DialsTo("192.0.2.1") == 0);
}

TEST_CASE("a peer that is silent at its address is looked for where its link comes from") {
  Unannounced node;
  node.Join(3, "10.0.0.3", "10.0.0.1");
  node.Join(2, "10.0.0.2", "10.0.0.1");
  node.Advance();
  const LinkId inbound = node.Accept(2, "2001:db8::2", "10.0.0.1");
  for (int i = 0; i < 4; ++i) {
    node.Hear(inbound, 2);
    node.Advance();
  }
  CHECK(node.DialsTo("2001:db8::2") == 1);
  CHECK(node.Peer(2).client.host == "10.0.0.2");
  SECTION("and lives there if it answers") {
    node.Answer(2, "2001:db8::2", "10.0.0.1");
    CHECK(node.Peer(2).bus.host == "2001:db8::2");
    CHECK(node.Peer(2).client.host == "2001:db8::2");
    CHECK(node.Peer(2).linked);
  }
  SECTION("and nobody moves if a gateway leads to another node") {
    node.Answer(3, "2001:db8::2", "10.0.0.1");
    CHECK(node.Peer(2).client.host == "10.0.0.2");
    CHECK(node.Peer(3).client.host == "10.0.0.3");
  }
}

TEST_CASE("a dial that hangs does not keep a node from a peer that has moved") {
  Unannounced node;
  node.announced_by_peers = "db-2";
  node.Break(node.Join(2, "db-2", "10.0.0.1").second);
  node.Advance();
  REQUIRE(node.DialsTo("db-2") == 2);
  SECTION("the peer announces another host") {
    node.announced_by_peers = "10.0.0.7";
    node.Hear(node.Accept(2, "10.0.0.7", "10.0.0.1"), 2);
    node.Advance();
    CHECK(node.DialsTo("10.0.0.7") == 1);
  }
  SECTION("the peer keeps its name, and only a new process is dialled anew") {
    const bool restarted = GENERATE(false, true);
    node.incarnation_of_peers = restarted ? 2 : 1;
    node.Hear(node.Accept(2, "10.0.0.7", "10.0.0.1"), 2);
    node.Advance();
    CHECK(node.DialsTo("db-2") == (restarted ? 3 : 2));
  }
}

TEST_CASE("nodes that met over loopback go by the machine's address once another machine calls") {
  const std::string loopback = GENERATE("127.0.0.1", "::1");
  Unannounced node;
  const LinkId neighbour = node.Join(2, loopback, loopback).first;
  CHECK(node.OwnHost() == loopback);
  node.Join(3, "10.0.0.3", "10.0.0.1");
  CHECK(node.OwnHost() == "10.0.0.1");
  node.Hear(neighbour, 2);
  node.Advance();
  node.Answer(2, "10.0.0.1", "10.0.0.1");
  CHECK(node.Peer(2).client.host == "10.0.0.1");

  node.Hear(node.Accept(2, loopback, loopback), 2);
  CHECK(node.OwnHost() == "10.0.0.1");
  CHECK(node.Peer(2).client.host == "10.0.0.1");
}

TEST_CASE("a loopback address in gossip from another machine means that machine") {
  Unannounced node;
  const LinkId teller = node.Join(2, "10.0.0.2", "10.0.0.1").first;
  node.HearOf(teller, 2, 3, "127.0.0.1");
  node.Advance();
  const LinkId found = node.Answer(3, "10.0.0.2", "10.0.0.1");
  CHECK(node.Peer(3).client.host == "10.0.0.2");

  node.Break(found);
  node.Advance(absl::Seconds(2));
  REQUIRE(node.Peer(3).health != Health::kOnline);
  node.HearOf(teller, 2, 3, "127.0.0.1");
  CHECK(node.Peer(3).client.host == "10.0.0.2");
}

TEST_CASE("a node shows the host that peers dial, and another one when no link proves it") {
  Unannounced node;
  const LinkId inbound = node.Accept(2, "10.0.0.2", "10.0.0.1");
  Heartbeat meet;
  meet.kind = Heartbeat::Kind::kMeet;
  node.Hear(inbound, 2, meet);
  node.Answer(2, "10.0.0.2", "192.0.2.1");  // A gateway's.
  CHECK(node.OwnHost() == "10.0.0.1");
  node.Accept(3, "10.0.0.3", "10.0.0.7");
  CHECK(node.OwnHost() == "10.0.0.1");
  node.Break(inbound);
  CHECK(node.OwnHost() == "10.0.0.7");
}

}  // namespace
}  // namespace clusterkit
