// What a candidate tells its voters.

#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

TEST_CASE("a candidate that gives up tells its voters, who are then free to vote for another") {
  ViewBuilder nodes(3);
  nodes.Replica(8, 1);
  CoreWithPeers replica(nodes, 8);
  replica.Report({.progress = {Epoch{}, 100, /*synced=*/true}, .linked_to = TestNode(1)});
  const auto stand = [](NodeCore& core, Instant now) {
    return core.Failover(FailoverMode::kForce, now);
  };
  REQUIRE(replica.Do(stand).ok());
  const auto asked = replica.ToldTo<FailoverAuthRequest>(2);
  REQUIRE(asked.size() == 1);
  CHECK(replica.ToldTo<FailoverAuthWithdraw>(2).empty());
  replica.Advance(asked[0].body.round);  // Nobody answers.
  const auto told = replica.ToldTo<FailoverAuthWithdraw>(2);
  REQUIRE(told.size() == 1);
  CHECK(told[0].body == FailoverAuthWithdraw{TestShard(1), asked[0].body.epoch});
}

}  // namespace
}  // namespace clusterkit
