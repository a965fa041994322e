// What one core does with nodes that are to be forgotten; docs/internals/rules.md has the rules.

#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

bool Knows(const CoreWithPeers& node, uint8_t peer) {
  return node.core().view().Find(TestNode(peer)) != nullptr;
}

TEST_CASE("an introduction that began before its node was to be forgotten comes to nothing") {
  CoreWithPeers node(ViewBuilder(3), 1);
  const Endpoint bus = node.HeaderOf(3).bus;
  const auto meet = [&](NodeCore& core, Instant now) { return core.Meet(bus, now); };
  const auto meet_and_forget = [&](NodeCore& core, Instant now) {
    REQUIRE(core.Meet(bus, now).ok());
    return core.Forget(TestNode(3), now + absl::Milliseconds(1));
  };
  REQUIRE(node.Do(meet_and_forget).ok());
  CHECK_FALSE(Knows(node, 3));
  node.Advance(node.core().options().node_timeout);
  REQUIRE(node.Do(meet).ok());
  CHECK(Knows(node, 3));
}

TEST_CASE("a forgotten node is told so in every answer, and none of them supports its lease") {
  CoreWithPeers node(ViewBuilder(3), 1);
  // Others are forgotten, too, more than a heartbeat can name.
  Heartbeat heartbeat;
  for (uint8_t n = 10; n < 250; ++n) {
    GossipEntry entry;
    entry.id = TestNode(n);
    entry.bus = {"10.0.9.9", n};
    heartbeat.gossip.push_back(entry);
  }
  node.Hear(2, heartbeat);
  for (const GossipEntry& entry : heartbeat.gossip) {
    const auto forget = [&](NodeCore& core, Instant now) { return core.Forget(entry.id, now); };
    REQUIRE(node.Do(forget).ok());
  }
  const auto forget = [](NodeCore& core, Instant now) { return core.Forget(TestNode(3), now); };
  REQUIRE(node.Do(forget).ok());

  node.DialIn(3);
  const size_t before = node.ToldTo<Heartbeat>(3).size();
  for (int i = 0; i < 10; ++i) node.Hear(3);
  const auto told = node.ToldTo<Heartbeat>(3);
  REQUIRE(told.size() == before + 10);
  for (size_t i = before; i < told.size(); ++i) {
    const Heartbeat& answer = told[i].body;
    CHECK(answer.withholds_lease);
    CHECK(std::any_of(answer.forgotten.begin(), answer.forgotten.end(),
                      [](const ForgottenNode& node) { return node.id == TestNode(3); }));
  }
}

TEST_CASE("a node that counts a voter no more does not count it again after a restart") {
  CoreWithPeers node(ViewBuilder(3), 1);
  const int before = node.synced_saves();
  const auto forget = [](NodeCore& core, Instant now) { return core.Forget(TestNode(3), now); };
  REQUIRE(node.Do(forget).ok());
  CHECK(node.synced_saves() > before);
}

TEST_CASE("a node that left is known until its slots have been heard of elsewhere") {
  ViewBuilder nodes(3);
  nodes.Replica(9, 2);
  CoreWithPeers node(nodes, 1);
  node.HearOn(*node.LinkTo(2), Goodbye{Goodbye::Reason::kLeaving, ""});
  CHECK(Knows(node, 2));
  node.HearClaim(9, ViewBuilder::SlotsOf(2), Epoch{9});
  CHECK_FALSE(Knows(node, 2));
}

}  // namespace
}  // namespace clusterkit
