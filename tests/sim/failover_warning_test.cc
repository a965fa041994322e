// A shard whose replicas can never be elected says so, and the warning agrees with what happens.

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/match.h"
#include "clusterkit/node.h"
#include "clusterkit/sim/cluster.h"
#include "support/catch.h"

namespace clusterkit::sim::failover_warning_test {
namespace {

using Lines = std::vector<std::string>;

// One shard that owns all slots. Its primary is the node "p".
struct OneShard {
  struct Listener : Observer {
    explicit Listener(Lines& all) : lines(all) {}
    void OnWarning(std::string_view text) override { lines.emplace_back(text); }
    Lines& lines;
  };

  explicit OneShard(const Options& options) : cluster(1, options) {
    cluster.SetHostFactory(
        [this](const Name& name, Cluster&) { return std::make_unique<Listener>(said[name]); });
    REQUIRE(cluster.AddNode("p").ok());
    REQUIRE(cluster.node("p").AddSlots(SlotSet::Of({{0}, {kSlotCount - 1}})).ok());
  }
  void Join(const Name& name, const NodeSetup& setup = {}) {
    REQUIRE(cluster.AddNode(name, setup).ok());
    REQUIRE(cluster.node(name).Meet(cluster.BusOf("p")).ok());
  }
  void AddReplica(const Name& name) {
    Join(name);
    Node& node = cluster.node(name);
    REQUIRE(cluster.AdvanceUntil([&] { return node.Replicate(cluster.IdOf("p")).ok(); },
                                 absl::Seconds(5)));
    replicas.push_back(name);
  }
  // Kills the primary, with replicas that are up to date.
  bool FailsOver() {
    for (const Name& name : replicas) {
      ReplicationStatus status;
      status.progress.synced = true;
      status.linked_to = cluster.IdOf("p");
      status.since_last_io = absl::ZeroDuration();
      cluster.node(name).ReportReplication(status);
      status.linked_to.reset();
      cluster.node(name).ReportReplication(status);
    }
    cluster.Crash("p");
    return cluster.AdvanceUntil(
        [&] {
          const NodeView* owner = cluster.node(replicas.front()).view()->OwnerOf(SlotId{0});
          return owner != nullptr && owner->id != cluster.IdOf("p");
        },
        absl::Seconds(20));
  }

  std::map<Name, Lines> said;
  std::vector<Name> replicas;
  Cluster cluster;
};

Options WithVoting(Voting voting) {
  Options options = Options::Loopback();
  options.voting = voting;
  return options;
}

TEST_CASE("each node of a shard whose primary is the only voter warns once") {
  OneShard shard(Options::Loopback());
  shard.AddReplica("a");
  shard.AddReplica("b");
  shard.cluster.Advance(absl::Seconds(30));
  for (const char* name : {"p", "a", "b"}) {
    REQUIRE(shard.said[name].size() == 1);
    CHECK(absl::StartsWith(shard.said[name][0],
                           "this shard cannot fail over: its primary is the only voter"));
    CHECK(absl::StrContains(shard.said[name][0], "Voting::kAlways"));
  }
  CHECK_FALSE(shard.FailsOver());
}

TEST_CASE("two voters are too few for a failover, and a witness ends the warning") {
  OneShard shard(WithVoting(Voting::kAlways));
  shard.AddReplica("a");
  shard.cluster.Advance(absl::Seconds(5));
  REQUIRE(shard.said["a"].size() == 1);
  CHECK(absl::StrContains(shard.said["a"][0], "one of only two voters"));
  CHECK(absl::EndsWith(shard.said["a"][0], "the third may be a witness"));

  shard.Join("w", {[](Options& options) { options.voting = Voting::kWitness; }, {}});
  shard.cluster.Advance(absl::Seconds(5));
  REQUIRE(shard.said["a"].size() == 2);
  CHECK(shard.said["a"][1] == "the cluster now has 3 voters, which is enough for a failover");
  CHECK(shard.said["w"].empty());
  CHECK(shard.FailsOver());
}

TEST_CASE("three voters that start together do not warn") {
  OneShard shard(WithVoting(Voting::kAlways));
  shard.AddReplica("a");
  shard.AddReplica("b");
  shard.cluster.Advance(absl::Seconds(30));
  CHECK(shard.FailsOver());
  for (const char* name : {"p", "a", "b"}) CHECK(shard.said[name].empty());
}

TEST_CASE("a shard that is not meant to fail over does not warn") {
  Options options = Options::Loopback();
  options.no_failover = true;
  OneShard shard(options);
  shard.cluster.Advance(absl::Seconds(5));
  shard.AddReplica("a");
  shard.cluster.Advance(absl::Seconds(30));
  for (const char* name : {"p", "a"}) CHECK(shard.said[name].empty());
}

TEST_CASE("two nodes with cluster metadata are told to add a third") {
  Options options = Options::Loopback();
  options.use_record = true;
  OneShard shard(options);
  shard.cluster.Advance(absl::Seconds(10));
  REQUIRE(shard.cluster.node("p").view()->record() != nullptr);
  shard.AddReplica("a");
  shard.cluster.Advance(absl::Seconds(30));
  REQUIRE_FALSE(shard.said["a"].empty());
  CHECK(absl::EndsWith(shard.said["a"].back(), "the third may be a witness"));
}

TEST_CASE("three nodes that may have only one voter are told to raise the limit") {
  Options options = Options::Loopback();
  options.use_record = true;
  options.max_voters = 1;
  OneShard shard(options);
  shard.cluster.Advance(absl::Seconds(10));
  shard.AddReplica("a");
  shard.AddReplica("b");
  shard.cluster.Advance(absl::Seconds(30));
  REQUIRE(shard.said["b"].size() == 1);
  CHECK(absl::StrContains(shard.said["b"][0], "Set Options::max_voters to 3"));
}

}  // namespace
}  // namespace clusterkit::sim::failover_warning_test
