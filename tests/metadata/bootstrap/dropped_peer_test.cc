// A node with seeds goes down before it has a cluster, and its peers drop it. Its state file still
// lists them when it returns.

#include <algorithm>
#include <vector>

#include "metadata/bootstrap/seeded_nodes.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {
namespace {

TEST_CASE("A node that was dropped bootstraps with a proposer that is none of its seeds") {
  SeededNodes nodes(GENERATE(1, 2, 3));
  const std::vector<Name> others = {"b", "c", "d"};
  nodes.Seed("a", {"a"}, 5);
  for (const Name& name : others) nodes.Seed(name, {"a"}, 5);
  nodes.cluster.Advance(absl::Seconds(3));
  // The node with the least id proposes.
  const auto id = [&](const Name& name) { return nodes.View(name)->self().id; };
  REQUIRE(id(std::ranges::min(others, {}, id)) < id("a"));
  const Name dropped = std::ranges::max(others, {}, id);
  nodes.cluster.Crash(dropped, /*lose_unsynced=*/false);
  nodes.cluster.Advance(absl::Seconds(10));
  REQUIRE(nodes.View("a")->node_count() == 3);
  nodes.Seed("e", {"a"}, 5);
  nodes.Restart(dropped);
  CHECK(nodes.BecomesWhole());
  CHECK(nodes.clusters.size() == 1);
}

TEST_CASE("A node that was dropped follows its corrected seeds, and not its former peers") {
  SeededNodes nodes;
  nodes.Seed("a", kThree);
  nodes.Seed("stray", {"a"}, 3);
  nodes.cluster.Advance(absl::Seconds(3));
  REQUIRE(nodes.View("stray")->node_count() == 2);
  nodes.cluster.Crash("stray", /*lose_unsynced=*/false);
  for (const char* name : {"b", "c"}) nodes.Seed(name, kThree);
  REQUIRE(nodes.BecomesWhole());
  nodes.cluster.Advance(absl::Seconds(10));

  nodes.site("stray").options.seeds = {{"d", 1}};
  nodes.Restart("stray");
  nodes.cluster.Advance(absl::Seconds(5));
  CHECK(nodes.View("stray")->record() == nullptr);
  for (const char* name : {"d", "e"}) nodes.Seed(name, {"d"}, 3);
  nodes.cluster.Advance(absl::Seconds(10));
  CHECK(nodes.service("stray").status().ready);
  CHECK(nodes.View("a")->node_count() == 3);
  CHECK(nodes.View("d")->node_count() == 3);
  CHECK(nodes.clusters.size() == 2);
}

TEST_CASE("Nodes that were dropped bootstrap no second cluster while their seed is down") {
  SeededNodes nodes;
  const std::vector<Name> late = {"x", "y", "z"};
  for (const char* name : {"a", "b"}) nodes.Seed(name, kThree, 6);
  for (const Name& name : late) nodes.Seed(name, {"a", "b", "x", "y", "z"}, 2);
  nodes.cluster.Advance(absl::Seconds(3));
  REQUIRE(nodes.View("x")->node_count() == 5);
  for (const Name& name : late) nodes.cluster.Crash(name, /*lose_unsynced=*/false);
  nodes.cluster.Advance(absl::Seconds(5));
  for (const char* name : {"c", "d", "e", "f"}) nodes.Seed(name, kThree, 6);
  REQUIRE(nodes.BecomesWhole());

  nodes.cluster.Crash("a");
  for (const Name& name : late) {
    nodes.site(name).options.seeds = {{"a", 1}};
    nodes.Restart(name);
  }
  nodes.cluster.Advance(absl::Seconds(10));
  CHECK(nodes.clusters.size() == 1);
  nodes.Restart("a");
  CHECK(nodes.BecomesWhole());
}

}  // namespace
}  // namespace clusterkit::deployment_test
