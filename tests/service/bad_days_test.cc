// Whole clusters in which a minority has a bad day. No operator comes, and the times are virtual.

#include <string>
#include <vector>

#include "service/deployed.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {
namespace {

// Each node leads some shards. The node timeout is two seconds.
struct BadDay : Deployed {
  explicit BadDay(int count = 3, int min_copies = 2) : Deployed(With(count, min_copies)) {
    REQUIRE(Settle() == kFine);
  }
  static Setup With(int count, int min_copies) {
    Setup setup{.nodes = count, .zones = 0};
    setup.service.placement = {.shards = 2 * count};
    setup.node.node_timeout = absl::Seconds(2);
    setup.node.min_copies = min_copies;
    setup.prepare = [count](sim::Site& site) { site.options.copies = count; };
    return setup;
  }
  bool Leads(const Name& name) { return Serves(name) && service(name).status().leads; }
};

TEST_CASE("A node that comes back with older data loses no write, though all nodes have crashed") {
  BadDay nodes(/*count=*/3, /*min_copies=*/GENERATE(1, 2));
  const bool with_state_file = GENERATE(false, true);
  nodes.site("n0").volume.TakeSnapshot();
  const auto state_file = nodes.cluster.DiskOf("n0");
  nodes.cluster.Advance(absl::Seconds(2));
  for (const Name& name : nodes.Running()) nodes.cluster.Crash(name);
  nodes.site("n0").volume.RollBack();
  if (with_state_file) nodes.cluster.SetDisk("n0", state_file);
  for (const char* name : {"n0", "n1", "n2"}) nodes.Restart(name);
  CHECK(nodes.TakesWrites(absl::Seconds(12)));
  CHECK(nodes.CheckHistories() == kFine);
}

TEST_CASE("A primary whose disk hangs is replaced within one node timeout") {
  BadDay nodes;
  nodes.site("n0").faults.sync_hangs = true;
  CHECK(nodes.Within(absl::Seconds(2), [&] { return !nodes.Leads("n0"); }));
  CHECK(nodes.TakesWrites());
  CHECK(nodes.Said("check this node's disk"));
  CHECK(nodes.CheckHistories() == kFine);
}

TEST_CASE("A primary whose state machine fails is replaced at once") {
  BadDay nodes;
  nodes.site("n0").faults.sync_fails = true;
  CHECK(nodes.Within(absl::Milliseconds(500), [&] { return !nodes.Leads("n0"); }));
  CHECK(nodes.TakesWrites());
  CHECK(nodes.Said("input/output error"));
}

TEST_CASE("Primaries whose ports for copies are cut are replaced, and not by each other") {
  const int cut = GENERATE(1, 2);
  BadDay nodes(/*count=*/2 * cut + 1);
  for (int i = 0; i < cut; ++i) nodes.site(absl::StrCat("n", i)).faults.port_cut = true;
  nodes.cluster.Advance(absl::Seconds(2 * cut));
  CHECK(nodes.TakesWrites());
  CHECK(nodes.Said("firewall"));
  CHECK(nodes.CheckHistories() == kFine);
}

TEST_CASE("A primary that nobody replaces after it has stepped down leads again") {
  BadDay nodes;
  for (const char* name : {"n1", "n2"}) {
    Options options = nodes.cluster.node(name).options();
    options.no_failover = true;
    REQUIRE(nodes.cluster.node(name).Reconfigure(options).ok());
  }
  nodes.site("n0").faults.sync_hangs = true;
  nodes.cluster.Advance(absl::Seconds(3));
  nodes.site("n0").faults.sync_hangs = false;
  CHECK(nodes.TakesWrites());
  CHECK(nodes.CheckHistories() == kFine);
}

}  // namespace
}  // namespace clusterkit::deployment_test
