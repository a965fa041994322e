// Nodes return with their data and without their state files.

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "absl/strings/match.h"
#include "service/deployed.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {
namespace {

struct NodesWithData : Deployed {
  NodesWithData() : Deployed({.asks = false}) {
    REQUIRE(BecomeReady());
    cluster.Advance(absl::Seconds(5));
  }
  bool BecomeReady() {
    const auto ready = [this] {
      return std::ranges::all_of(
          names, [this](const Name& name) { return Serves(name) && service(name).status().ready; });
    };
    return cluster.AdvanceUntil(ready, absl::Seconds(60));
  }
  void LoseStateFile(const Name& name) {
    cluster.Crash(name);
    files[name] = cluster.DiskOf(name);
    cluster.SetDisk(name, std::nullopt);
  }
  void RestartAll() {
    for (const Name& name : names) cluster.Crash(name);
    for (const Name& name : names) Restart(name);
  }

  const std::vector<Name> names = {"n0", "n1", "n2"};
  std::map<Name, std::optional<PersistentState>> files;
};

TEST_CASE("Nodes that keep data and have no state files bootstrap no empty cluster") {
  NodesWithData nodes;
  for (const Name& name : nodes.names) nodes.LoseStateFile(name);
  const bool only_one_keeps_data = GENERATE(false, true);
  if (only_one_keeps_data) {
    for (const char* name : {"n1", "n2"}) nodes.Wipe(name);
  }
  nodes.RestartAll();
  nodes.cluster.Advance(absl::Seconds(30));
  for (const Name& name : nodes.names) {
    CHECK(nodes.View(name)->record() == nullptr);
    CHECK_FALSE(nodes.service(name).status().ready);
  }
  CHECK(absl::StrContains(nodes.site("n0").notices, "keeps the data of an earlier one"));

  // The message names two ways out.
  for (const Name& name : nodes.names) {
    nodes.cluster.Crash(name);
    if (only_one_keeps_data) {
      nodes.Wipe(name);
    } else {
      nodes.cluster.SetDisk(name, nodes.files.at(name));
    }
  }
  nodes.RestartAll();
  CHECK(nodes.BecomeReady());
}

TEST_CASE("A node that keeps data and has no state file joins its running cluster") {
  NodesWithData nodes;
  nodes.LoseStateFile("n0");
  nodes.Restart("n0");
  CHECK(nodes.BecomeReady());
  CHECK_FALSE(absl::StrContains(nodes.site("n0").notices, "keeps the data of an earlier one"));
}

}  // namespace
}  // namespace clusterkit::deployment_test
