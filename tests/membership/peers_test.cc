// Whom a node lets speak, and how much peers can make it hold.

#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

constexpr char kHost[] = "10.0.9.9";

Hello HelloOf(uint8_t n) {
  Hello hello;
  hello.sender = TestNode(n);
  hello.shard = TestShard(n);
  hello.incarnation = 7;
  return hello;
}

// What the node says to whoever it refuses; empty: it refuses nobody.
std::optional<Goodbye::Reason> Refusal(CoreWithPeers& node) {
  for (const Outbound& out : node.core().TakeReady().prompt) {
    if (const auto* goodbye = std::get_if<Goodbye>(&out.frame)) return goodbye->reason;
  }
  return std::nullopt;
}

std::optional<Goodbye::Reason> RefusalOf(CoreWithPeers& node, const Hello& hello) {
  node.core().OnFrame(node.core().OnAccept(kHost, node.now()), hello, node.now());
  return Refusal(node);
}

TEST_CASE("a node has links with nodes of its cluster that it can understand") {
  Options options = Options::Loopback();
  options.voting = Voting::kAlways;
  CoreWithPeers node(ViewBuilder(3), 1, options);
  Hello hello = HelloOf(70);
  std::optional<Goodbye::Reason> expected;
  SECTION("whoever else it may be") {}
  SECTION("not of another one") {
    hello.cluster_name = "other";
    expected = Goodbye::Reason::kClusterName;
  }
  SECTION("not with a later version") {
    hello.min_version = hello.max_version = kProtocolVersion + 1;
    expected = Goodbye::Reason::kVersion;
  }
  SECTION("not with one that would count other voters") {
    hello.features = 0;
    expected = Goodbye::Reason::kVersion;
  }
  SECTION("not with one that says to be this node") {
    hello.sender = TestNode(1);
    expected = Goodbye::Reason::kProtocol;
  }
  CHECK(RefusalOf(node, hello) == expected);
}

TEST_CASE("the node at the other end of a link does not change") {
  CoreWithPeers node(ViewBuilder(3), 1);
  const LinkId link = node.core().OnAccept(kHost, node.now());
  node.core().OnFrame(link, HelloOf(70), node.now());
  CHECK_FALSE(Refusal(node));
  node.core().OnFrame(link, HelloOf(71), node.now());
  CHECK(Refusal(node) == Goodbye::Reason::kProtocol);
}

TEST_CASE("no node is its own primary") {
  CoreWithPeers node(ViewBuilder(3), 1);
  Header header = node.HeaderOf(2);
  header.role = Role::kReplica;
  header.primary = header.sender;
  node.Hear(header);
  CHECK_FALSE(node.Bears(2));
}

TEST_CASE("links that have not said hello are limited, and those of unknown nodes") {
  Options options = Options::Loopback();
  options.max_anonymous_links = 2;
  CoreWithPeers node(ViewBuilder(3), 1, options);
  std::vector<LinkId> links;
  for (int i = 0; i < 2; ++i) links.push_back(node.core().OnAccept(kHost, node.now()));
  CHECK_FALSE(Refusal(node));
  // The oldest goes, so that silence keeps nobody out.
  links.push_back(node.core().OnAccept(kHost, node.now()));
  const Ready full = node.core().TakeReady();
  REQUIRE(full.prompt.size() == 1);
  CHECK(std::get<Goodbye>(full.prompt[0].frame).reason == Goodbye::Reason::kLimit);
  CHECK(full.hangups == std::vector<LinkId>{links[0]});
  links.erase(links.begin());

  for (uint8_t i = 0; i < 2; ++i) {
    node.core().OnFrame(links[i], HelloOf(static_cast<uint8_t>(70 + i)), node.now());
  }
  CHECK_FALSE(Refusal(node));
  CHECK(RefusalOf(node, HelloOf(72)) == Goodbye::Reason::kLimit);
}

TEST_CASE("peers make a node know no more than max_nodes") {
  Options options = Options::Loopback();
  options.max_nodes = 4;
  CoreWithPeers node(ViewBuilder(3), 1, options);
  Heartbeat heartbeat;
  for (const uint8_t n : {70, 71}) {
    GossipEntry entry;
    entry.id = TestNode(n);
    entry.bus = {kHost, n};
    heartbeat.gossip.push_back(entry);
  }
  node.Hear(2, heartbeat);
  CHECK(node.Status().nodes.size() == 4);

  const LinkId link = node.core().OnAccept(kHost, node.now());
  node.core().OnFrame(link, HelloOf(72), node.now());
  CHECK_FALSE(Refusal(node));
  Message meet;
  meet.header.sender = TestNode(72);
  meet.header.bus = meet.header.client = {kHost, 72};
  heartbeat.kind = Heartbeat::Kind::kMeet;
  meet.body = heartbeat;
  node.core().OnFrame(link, meet, node.now());
  CHECK(Refusal(node) == Goodbye::Reason::kLimit);
  CHECK(node.Status().nodes.size() == 4);
}

}  // namespace
}  // namespace clusterkit
