// Which process runs a guest, when, and for how long.

#include "service/single/guest_plan.h"

#include <optional>
#include <string>
#include <vector>

#include "model/guest.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

// Three shards: primary n has the replica 10 + n.
struct ThreeShards {
  ViewBuilder nodes{3};
  GuestPolicy policy{2, 2, absl::Seconds(10), absl::Seconds(100)};

  ThreeShards() { nodes.Replica(11, 1).Replica(12, 2).Replica(13, 3); }
  void AddGuest(uint8_t n, uint8_t shard, uint8_t host) {
    nodes.Replica(n, shard)[n].details.metadata[kGuestOfKey] = TestNode(host).ToHex();
  }
  std::vector<int> Hosts(uint8_t shard) const {
    std::vector<int> hosts;
    for (const NodeId& id : RankHosts(*nodes.As(1), TestShard(shard))) hosts.push_back(id.bytes[0]);
    return hosts;
  }
  // In which second that node first acts, if nothing changes. -1: never.
  int FirstActs(uint8_t self) const {
    GuestPlan plan;
    const auto view = nodes.As(self);
    for (int second = 0; second < 200; ++second) {
      const GuestPlan::Decision decision = plan.Advance(*view, policy, At(absl::Seconds(second)));
      if (decision.host || decision.unmended) return second;
    }
    return -1;
  }
  bool Surplus(uint8_t guest, const std::vector<uint8_t>& in_sync) const {
    CopySet set;
    for (const uint8_t n : in_sync) set.members.push_back({TestNode(n), 1});
    return IsSurplus(*nodes.As(guest), set, policy.copies);
  }
};

TEST_CASE("a shard turns to the replicas of the next shard for a guest") {
  const ThreeShards f;
  CHECK(f.Hosts(1) == std::vector{12, 2, 13, 3});
  CHECK(f.Hosts(3) == std::vector{11, 1, 12, 2});
}

TEST_CASE("a guest goes to another zone, or else to another host") {
  ThreeShards f;
  f.nodes.Set(11, Health::kFail);
  for (const uint8_t n : {1, 2, 12, 13}) f.nodes[n].details.metadata[NodeDetails::kZone] = "a";
  f.nodes[12].bus.host = f.nodes[1].bus.host;
  CHECK(f.Hosts(1) == std::vector{3, 2, 13, 12});
}

TEST_CASE("no guest goes to a guest, a host, a witness, or a node that is away") {
  ThreeShards f;
  f.AddGuest(20, 3, 12);
  f.nodes[2].voting = Voting::kWitness;
  f.nodes.Set(3, Health::kFail);
  CHECK(f.Hosts(1) == std::vector{13});
  f.nodes.Set(20, Health::kFail);
  CHECK(f.Hosts(1) == std::vector{12, 13});
}

TEST_CASE("processes take turns from one node timeout on, and then the primary speaks") {
  ThreeShards f;
  CHECK(f.FirstActs(12) == -1);
  f.nodes.Set(11, Health::kFail);
  CHECK(f.FirstActs(12) == 10);
  CHECK(f.FirstActs(2) == 20);
  CHECK(f.FirstActs(3) == 40);
  CHECK(f.FirstActs(1) == 50);

  SECTION("a shard that takes writes waits for replace_after") {
    f.policy.min_copies = 1;
    CHECK(f.FirstActs(12) == 100);
  }
  SECTION("a new node has the first turn") {
    f.nodes.Replica(30, 30)[30].role = Role::kPrimary;
    CHECK(f.FirstActs(12) == 20);
  }
  SECTION("a shard without a primary has nothing to copy") {
    f.nodes.Set(11, Health::kOnline).Set(1, Health::kFail);
    CHECK(f.FirstActs(12) == -1);
  }
  SECTION("a guest is a copy, unless it leaves or shares its process with another") {
    f.AddGuest(20, 1, 12);
    CHECK(f.FirstActs(2) == -1);
    f.nodes[20].details.metadata[kGuestLeavesKey] = "1";
    CHECK(f.FirstActs(2) == 10);
    f.AddGuest(20, 1, 1);
    CHECK(f.FirstActs(12) == 10);
  }
}

TEST_CASE("a node that cannot dial is neither a copy nor a host") {
  ThreeShards f;
  f.nodes[11].details.metadata[kCannotDialKey] = "1";
  CHECK(f.FirstActs(12) == 10);
  CHECK(f.Hosts(3) == std::vector{1, 12, 2});
  f.AddGuest(20, 1, 12);
  CHECK_FALSE(f.Surplus(20, {1, 11, 20}));
}

TEST_CASE("a replica without a link to a primary that is online is no copy, but may be a host") {
  ThreeShards f;
  f.nodes[11].details.metadata[kNotReplicatingKey] = "1";
  CHECK(f.FirstActs(12) == 10);
  CHECK(f.Hosts(3) == std::vector{11, 1, 12, 2});
  f.AddGuest(20, 1, 12);
  CHECK_FALSE(f.Surplus(20, {1, 11, 20}));
}

TEST_CASE("the time without a link counts only while the primary is online") {
  ThreeShards f;
  f.nodes.Replica(21, 1).Set(1, Health::kFail);
  for (const uint8_t n : {11, 21}) f.nodes[n].details.metadata[kNotReplicatingKey] = "1";
  GuestPlan plan;
  const auto hosts = [&](int second) {
    return plan.Advance(*f.nodes.As(12), f.policy, At(absl::Seconds(second))).host;
  };
  CHECK_FALSE(hosts(0));
  f.nodes.Set(1, Health::kOnline);
  CHECK_FALSE(hosts(30));
  CHECK(hosts(40) == TestShard(1));
}

TEST_CASE("two shards do not choose the same process") {
  ThreeShards f;
  f.nodes.Set(11, Health::kFail).Set(12, Health::kFail);
  f.nodes[1].bus.host = f.nodes[2].bus.host;
  REQUIRE(f.Hosts(1).front() == f.Hosts(2).front());
  CHECK(f.FirstActs(13) == 10);
  CHECK(f.FirstActs(3) == 10);
}

TEST_CASE("the turns begin anew when a guest has come") {
  ThreeShards f;
  f.policy.copies = f.policy.min_copies = 3;
  f.nodes.Replica(22, 2).Replica(23, 3).Set(11, Health::kFail);
  GuestPlan plan;
  const auto hosts = [&](int second) {
    return plan.Advance(*f.nodes.As(2), f.policy, At(absl::Seconds(second))).host;
  };
  CHECK_FALSE(hosts(0));
  f.AddGuest(20, 1, 12);
  CHECK_FALSE(hosts(25));
  CHECK_FALSE(hosts(34));
  CHECK(hosts(35) == TestShard(1));
}

TEST_CASE("a guest stays until enough others are online and in sync") {
  ThreeShards f;
  f.AddGuest(20, 1, 12);
  CHECK(f.Surplus(20, {1, 11, 20}));
  CHECK_FALSE(f.Surplus(20, {1, 20}));
  CHECK_FALSE(f.Surplus(20, {}));
  f.nodes.Set(11, Health::kFail);
  CHECK_FALSE(f.Surplus(20, {1, 11, 20}));

  SECTION("of two guests only one goes") {
    f.AddGuest(21, 1, 13);
    CHECK_FALSE(f.Surplus(20, {1, 20, 21}));
    CHECK(f.Surplus(21, {1, 20, 21}));
    CHECK(f.Surplus(20, {1, 21}));
  }
  SECTION("it goes when its host has the data") {
    f.policy.copies = 3;
    f.nodes.Replica(12, 1);
    CHECK_FALSE(f.Surplus(20, {1, 20}));
    CHECK(f.Surplus(20, {1, 12, 20}));
  }
  SECTION("it goes when its shard has no slots") {
    f.nodes.Remove(1);
    CHECK(f.Surplus(20, {1, 20}));
  }
}

}  // namespace
}  // namespace clusterkit
