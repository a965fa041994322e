#include "bare_node/empty_shard.h"

#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

// Node 9, a replica of primary 1, which has given its last slot to primary 2 and died.
struct Fixture {
  EmptyShard shard;
  ViewBuilder nodes{3};
  std::optional<Instant> heard = At(absl::Seconds(1));  // The claim of every peer.
  bool expects_slots = false;

  Fixture() {
    nodes.Replica(9, 1);
    Own(2);
    nodes.Set(1, Health::kFail);
    shard.OnLastSlotTaken(TestNode(2));
  }
  void Own(uint8_t primary) {  // The slots that shard 1 had.
    nodes.slots().Bind(ViewBuilder::SlotsOf(1), TestNode(primary));
  }
  std::optional<NodeId> Advance() {
    return shard.Advance(
        *nodes.As(9), expects_slots, [this](const NodeId&) { return heard; },
        At({}));
  }
};

TEST_CASE("a node that its shard has left behind follows the shard that took the last slot") {
  Fixture f;
  CHECK(f.Advance() == TestNode(2));
}

TEST_CASE("a node does not leave its shard while that may be needed") {
  Fixture f;
  SECTION("as its primary lives, and may have taken other slots") {
    f.nodes.Set(1, Health::kOnline);
  }
  SECTION("as slots are on their way to it") { f.expects_slots = true; }
  SECTION("as not everybody has been heard who could own the slots") { f.heard = At({}); }
  SECTION("as one of those has said nothing since this node began") { f.heard.reset(); }
  CHECK_FALSE(f.Advance());
}

TEST_CASE("a node that was left behind follows whoever has slots now") {
  Fixture f;
  SECTION("if the heir has given them away") {
    f.nodes.slots().MoveAll(TestNode(2), TestNode(3));
    f.nodes[2].slot_count = 0;
  }
  SECTION("if the heir has failed") { f.nodes.Set(2, Health::kFail); }
  CHECK(f.Advance() == TestNode(3));
  CHECK_FALSE(f.Advance());  // It was told once.
}

TEST_CASE("a shard that has slots again is not left") {
  Fixture f;
  f.nodes.Set(1, Health::kOnline);
  f.Own(1);
  f.Advance();
  f.Own(2);
  f.nodes.Set(1, Health::kFail);
  CHECK_FALSE(f.Advance());
}

}  // namespace
}  // namespace clusterkit
