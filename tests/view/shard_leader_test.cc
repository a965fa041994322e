#include "view/shard_leader.h"

#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

NodeId LeaderFor(uint8_t node, const ViewBuilder& nodes) {
  return LeaderOfShardOf(TestNode(node), *nodes.As(1));
}

TEST_CASE("a primary with slots leads its shard, also for its replicas") {
  ViewBuilder nodes(2);
  nodes.Replica(8, 2);
  CHECK(LeaderFor(2, nodes) == TestNode(2));
  CHECK(LeaderFor(8, nodes) == TestNode(2));
}

TEST_CASE("a primary that lost its slots is led by the primary that has slots of the shard") {
  ViewBuilder nodes(3);
  nodes[3].shard = TestShard(2);
  nodes.slots().Bind(ViewBuilder::SlotsOf(2), TestNode(3));
  nodes[2].slot_count = 0;
  CHECK(LeaderFor(2, nodes) == TestNode(3));
}

TEST_CASE("in a shard without slots a replica names its primary, if that is of the same shard") {
  ViewBuilder nodes(2);
  nodes.Replica(8, 2);
  nodes.slots().Release(TestNode(2));
  nodes[2].slot_count = 0;
  CHECK(LeaderFor(2, nodes) == TestNode(2));
  CHECK(LeaderFor(8, nodes) == TestNode(2));
  nodes[2].shard = TestShard(1);
  CHECK(LeaderFor(8, nodes) == TestNode(8));
}

}  // namespace
}  // namespace clusterkit
