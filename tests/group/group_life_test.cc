// How a group outlives its members, in the simulator. Its nodes are bare, on a loop of the host's.

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/node.h"
#include "clusterkit/sim/cluster.h"
#include "support/catch.h"

namespace clusterkit::group_life_test {
namespace {

using absl::Seconds;
using sim::Name;
using Names = std::vector<Name>;

struct Row final : Arbiter {
  absl::StatusOr<std::string> Read() override {
    if (throws) throw std::runtime_error("no connection");
    return value;
  }
  absl::StatusOr<bool> CompareAndSet(std::string_view expected, std::string_view desired) override {
    if (throws) throw std::runtime_error("no connection");
    if (value != expected) return false;
    value = desired;
    return true;
  }
  std::string value;
  bool throws = false;
};

// Workers whose seed is a name of all that are `listed`.
struct Workers {
  explicit Workers(std::shared_ptr<Row> row = nullptr) : arbiter(std::move(row)) {
    cluster.AddRecordSink(
        [this](const Name& name, const RecordEvent& event) { said[name] += event.text + "\n"; });
    cluster.AddStartSink([this](const Name& name) { Join(name); });
  }

  Names Add(int count) {
    Names names;
    for (int i = 0; i < count; ++i) {
      const Name& name = names.emplace_back(absl::StrCat("n", cluster.names().size()));
      listed.insert(name);
      REQUIRE(cluster.AddNode(name).ok());
    }
    return names;
  }
  void Join(const Name& name) {
    Ownership ownership{.seeds = {{"workers", 1}}, .arbiter = arbiter};
    ownership.on_config = [=, this](uint64_t version, std::string_view value) {
      CHECK(version > configs[name].first);
      configs[name] = {version, std::string(value)};
    };
    if (holds_releases) {
      ownership.grants.revoked = [this](const Grant& /*grant*/, auto release) {
        if (!holds_releases) return std::move(release)();
        releases.emplace_back(std::move(release));
      };
    }
    ownership.look_up = [this](const Endpoint& /*seed*/, const auto& found) {
      std::vector<Endpoint> buses;
      for (const Name& other : cluster.names()) {
        if (listed.contains(other)) buses.push_back(cluster.BusOf(other));
      }
      found(buses);
    };
    ownership.run_aside = [=, this](auto work, auto then) {
      const auto jobs = std::make_shared<std::pair<decltype(work), decltype(then)>>(
          std::move(work), std::move(then));
      cluster.After(name, absl::Milliseconds(2), [jobs] {
        jobs->first();
        jobs->second();
      });
    };
    configs.erase(name);
    REQUIRE(cluster.node(name).JoinGroup(ownership) == absl::OkStatus());
  }
  // As an operator who takes all other nodes for lost.
  void Bootstrap(const Names& names) {
    BootstrapOrder order{.expect = static_cast<int>(names.size())};
    for (const Name& other : listed) {
      if (!std::ranges::contains(names, other)) order.without.push_back(cluster.BusOf(other));
    }
    const auto taken = [&] { return cluster.node(names.front()).Bootstrap(order).ok(); };
    REQUIRE(cluster.AdvanceUntil(taken, Seconds(15)));
  }
  void Lose(const Names& names) {
    for (const Name& name : names) {
      cluster.Crash(name, /*lose_unsynced=*/true, /*host_gone=*/true);
      listed.erase(name);
    }
  }

  // Of one slot in 64, each token at each of these nodes.
  std::vector<uint64_t> Tokens(const Names& names) const {
    std::vector<uint64_t> tokens;
    for (uint16_t slot = 0; slot < kSlotCount; slot += 64) {
      for (const Name& name : names) {
        if (!cluster.Running(name)) continue;
        if (const auto token = cluster.node(name).TokenFor(SlotId{slot})) tokens.push_back(*token);
      }
    }
    return tokens;
  }
  uint64_t Greatest() const { return std::ranges::max(Tokens(cluster.names())); }
  // Whether these nodes come to share all slots, with tokens above `floor`.
  bool Share(const Names& names, absl::Duration within, uint64_t floor = 0) {
    const auto owns = [this](const Name& name) { return !Tokens({name}).empty(); };
    return cluster.AdvanceUntil(
        [&] {
          const std::vector<uint64_t> tokens = Tokens(names);
          return tokens.size() == kSlotCount / 64 && std::ranges::min(tokens) > floor &&
                 std::ranges::all_of(names, owns);
        },
        within);
  }
  Names Found(int count) {
    Names names = Add(count);
    if (arbiter == nullptr) Bootstrap(names);
    REQUIRE(Share(names, arbiter != nullptr ? Seconds(15) : Seconds(5)));
    cluster.Advance(Seconds(5));
    return names;
  }
  void SetConfig(const Name& name, const std::string& value) {
    std::optional<bool> done;
    const auto hear = [&](const absl::StatusOr<uint64_t>& version) { done = version.ok(); };
    REQUIRE(cluster.node(name).SetConfig(value, std::nullopt, hear).ok());
    REQUIRE(cluster.AdvanceUntil([&] { return done.has_value(); }, Seconds(20)));
    REQUIRE(done == true);
  }
  const RecordStatus& StatusAt(const Name& name) const {
    return *cluster.node(name).view()->record();
  }

  std::shared_ptr<Row> arbiter;
  bool holds_releases = false;  // Only nodes that start while it is true have a handler.
  std::vector<absl::AnyInvocable<void() &&>> releases;
  std::set<Name> listed;
  std::map<Name, std::string> said;
  std::map<Name, std::pair<uint64_t, std::string>> configs;
  sim::Cluster cluster{1, Options::ForGroup()};
};

TEST_CASE("a younger group merges into the elder, and both say so") {
  Workers workers;
  const Names elder = workers.Found(3), younger = workers.Add(4);
  workers.cluster.Partition({younger});
  workers.Bootstrap(younger);
  REQUIRE(workers.Share(younger, Seconds(10)));
  const bool has_config = GENERATE(true, false);
  if (has_config) workers.SetConfig("n0", "elder");
  for (const char* value : {"first", "younger"}) workers.SetConfig("n3", value);
  const uint64_t floor = workers.Greatest(), id = workers.StatusAt("n0").cluster_id;
  workers.cluster.Heal();
  REQUIRE(workers.Share(workers.cluster.names(), Seconds(10), floor));
  for (const Name& name : workers.cluster.names()) {
    CHECK(workers.StatusAt(name).cluster_id == id);
    CHECK(workers.StatusAt(name).groups_merged == 1);
    CHECK(workers.StatusAt(name).config_dropped == has_config);
    CHECK(workers.configs[name].second == (has_config ? "elder" : "younger"));
  }
  CHECK(absl::StrContains(workers.said["n0"], "a second group has merged into this one"));
  CHECK(absl::StrContains(workers.said["n3"], "gives its group up"));
}

TEST_CASE("the last member of a dead group joins a younger one, and not the other way round") {
  Workers workers;
  workers.Found(3);
  workers.SetConfig("n2", "elder");
  workers.Lose({"n0", "n1"});
  const Names younger = workers.Add(3);
  workers.cluster.Partition({younger});
  workers.Bootstrap(younger);
  REQUIRE(workers.Share(younger, Seconds(10)));
  workers.SetConfig("n3", "younger");
  const uint64_t id = workers.StatusAt("n3").cluster_id;
  workers.cluster.Heal();
  REQUIRE(workers.Share({"n2", "n3", "n4", "n5"}, Seconds(15)));
  CHECK(workers.StatusAt("n2").cluster_id == id);
  CHECK(workers.StatusAt("n3").groups_merged == 1);
  CHECK(workers.StatusAt("n3").config_dropped);
}

TEST_CASE("a controller that leaves keeps its role, and the voters, until its slots have moved") {
  Workers workers;
  workers.holds_releases = true;
  Names others = workers.Found(GENERATE(3, 5));
  REQUIRE(workers.releases.empty());
  const std::optional<NodeId> controller = workers.StatusAt("n0").controller;
  const auto controls = [&](const Name& name) { return workers.cluster.IdOf(name) == controller; };
  const Name leaver = *std::ranges::find_if(others, controls);
  std::erase(others, leaver);
  REQUIRE(workers.cluster.node(leaver).Leave(Seconds(20)).ok());
  workers.cluster.Advance(Seconds(1));
  const uint64_t version = workers.StatusAt(others[0]).version;
  workers.cluster.Advance(Seconds(2));
  CHECK(workers.StatusAt(others[0]).controller == controller);
  CHECK(workers.StatusAt(others[0]).version == version);

  workers.holds_releases = false;
  for (auto& release : std::exchange(workers.releases, {})) std::move(release)();
  REQUIRE(workers.Share(others, absl::Milliseconds(50)));
  workers.cluster.Advance(Seconds(3));
  CHECK_FALSE(workers.cluster.node(others[0]).view()->IsVoter(*controller));
}

TEST_CASE("a group of two goes on if its only voter is killed while its slots move") {
  Workers workers;
  workers.holds_releases = true;
  Names names = workers.Found(2);
  if (workers.StatusAt("n0").controller != workers.cluster.IdOf(names[0]))
    std::swap(names[0], names[1]);
  REQUIRE(workers.cluster.node(names[0]).Leave(Seconds(20)).ok());
  workers.cluster.Advance(Seconds(3));
  workers.Lose({names[0]});
  CHECK(workers.Share({names[1]}, Seconds(10)));
}

TEST_CASE("nodes that were never members take the configuration into their new group") {
  Workers workers;
  workers.Found(3);
  workers.SetConfig("n2", "kept");
  const uint64_t floor = workers.Greatest();
  workers.Lose({"n0", "n1"});
  const Names next = workers.Add(3);
  CHECK_FALSE(workers.Share(next, Seconds(20)));
  workers.Lose({"n2"});
  CHECK_FALSE(workers.Share(next, Seconds(20)));
  workers.Bootstrap(next);
  REQUIRE(workers.Share(next, Seconds(15), floor));
  CHECK(workers.configs["n3"].second == "kept");
}

TEST_CASE("a new node begins a group beside lost addresses only if the operator excludes them") {
  Workers workers;
  workers.Found(3);
  const uint64_t floor = workers.Greatest();
  // The name goes on listing the lost nodes.
  for (const char* name : {"n0", "n1", "n2"}) workers.cluster.Crash(name, true, true);
  workers.Add(1);
  workers.cluster.Advance(Seconds(20));
  Node& node = workers.cluster.node("n3");
  CHECK(absl::IsFailedPrecondition(node.PlanRecovery().status()));
  CHECK(absl::IsUnavailable(node.Bootstrap({.expect = 1})));
  workers.Bootstrap({"n3"});
  CHECK(workers.Share({"n3"}, Seconds(15), floor));
}

TEST_CASE("new nodes at the addresses of most voters do not replace them without an operator") {
  Workers workers;
  workers.Found(3);
  const uint64_t floor = workers.Greatest();
  for (const char* name : {"n1", "n2"}) {
    workers.cluster.Crash(name);
    workers.cluster.SetDisk(name, std::nullopt);
    REQUIRE(workers.cluster.Restart(name).ok());
  }
  workers.cluster.Advance(Seconds(5));
  const Names all = workers.cluster.names();
  CHECK_FALSE(
      workers.cluster.AdvanceUntil([&] { return !workers.Tokens(all).empty(); }, Seconds(40)));
  Node& survivor = workers.cluster.node("n0");
  REQUIRE(survivor.Recover(survivor.PlanRecovery().value_or(RecoveryPlan())) == absl::OkStatus());
  CHECK(workers.Share(all, Seconds(15), floor));
}

TEST_CASE("tokens grow when all disks go back in time") {
  Workers workers(GENERATE(std::shared_ptr<Row>(), std::make_shared<Row>()));
  const Names names = workers.Found(3);
  std::map<Name, std::optional<PersistentState>> snapshots;
  for (const Name& name : names) snapshots[name] = workers.cluster.DiskOf(name);
  for (int round = 0; round < 12; ++round) {
    workers.cluster.Crash(names[round % 3]);
    REQUIRE(workers.cluster.Restart(names[round % 3]).ok());
    workers.cluster.Advance(Seconds(3));
  }
  REQUIRE(workers.Share(names, Seconds(30)));
  const uint64_t floor = workers.Greatest();
  for (const Name& name : names) {
    workers.cluster.Crash(name);
    workers.cluster.SetDisk(name, snapshots[name]);
  }
  for (const Name& name : names) REQUIRE(workers.cluster.Restart(name).ok());
  const auto has_token = [&] { return !workers.Tokens(names).empty(); };
  REQUIRE(workers.cluster.AdvanceUntil(has_token, Seconds(20)));
  CHECK(std::ranges::min(workers.Tokens(names)) > floor);
  CHECK(workers.Share(names, Seconds(20), floor));
}

TEST_CASE("with an arbiter any one member goes on, with the configuration") {
  Workers workers(std::make_shared<Row>());
  Names names = workers.Found(GENERATE(2, 5));
  workers.SetConfig(names[0], "kept");
  const uint64_t floor = workers.Greatest();
  const NodeId controller = workers.StatusAt("n0").controller.value_or(NodeId());
  const auto survivor = std::ranges::find_if(
      names, [&](const Name& name) { return workers.cluster.IdOf(name) != controller; });
  const Name last = std::move(*survivor);
  names.erase(survivor);
  workers.Lose(names);
  REQUIRE(workers.Share({last}, Seconds(15), floor));
  workers.Lose({last});
  const Names next = workers.Add(2);
  REQUIRE(workers.Share(next, Seconds(16), floor));
  CHECK(workers.configs[next[1]].second == "kept");
}

TEST_CASE("with an arbiter, nodes that are cut off found no second group") {
  Workers workers(std::make_shared<Row>());
  const Names elder = workers.Found(2), younger = workers.Add(4);
  workers.cluster.Partition({younger});
  CHECK_FALSE(
      workers.cluster.AdvanceUntil([&] { return !workers.Tokens(younger).empty(); }, Seconds(40)));
  CHECK(workers.Share(elder, Seconds(1)));
  CHECK(absl::StrContains(workers.said["n2"], "another group renews the arbiter's value"));
}

TEST_CASE("a group outlasts a short failure of its arbiter, and returns after a long one") {
  Workers workers(std::make_shared<Row>());
  const Names names = workers.Found(3);
  const std::vector<uint64_t> tokens = workers.Tokens(names);
  workers.arbiter->throws = true;
  workers.cluster.Advance(Seconds(4));
  workers.arbiter->throws = false;
  workers.cluster.Advance(Seconds(15));
  CHECK(workers.Tokens(names) == tokens);
  workers.arbiter->throws = true;
  workers.cluster.Advance(Seconds(10));
  CHECK(workers.Tokens(names).empty());
  CHECK(absl::StrContains(workers.StatusAt("n0").arbiter_trouble, "no connection"));
  workers.arbiter->throws = false;
  CHECK(workers.Share(names, Seconds(20), std::ranges::max(tokens)));
}

TEST_CASE("a rollout gives a group an arbiter, and no slot is without an owner for long") {
  Workers workers;
  Names names = workers.Found(3);
  const uint64_t id = workers.StatusAt("n0").cluster_id;
  workers.arbiter = std::make_shared<Row>();
  for (Name& name : names) {
    const Name former = std::exchange(name, workers.Add(1).front());
    workers.cluster.Advance(Seconds(2));
    REQUIRE(workers.cluster.node(former).Leave(Seconds(10)).ok());
    workers.cluster.Advance(Seconds(4));
    workers.Lose({former});
    REQUIRE(workers.Share(names, Seconds(3)));
  }
  CHECK(workers.StatusAt(names[0]).cluster_id == id);
  CHECK(absl::StrContains(workers.arbiter->value, absl::StrCat(" cluster=", id, " ")));
}

}  // namespace
}  // namespace clusterkit::group_life_test
