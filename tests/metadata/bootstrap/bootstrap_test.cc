// Silence never begins a cluster, and a cluster keeps one id for all its life.

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "node/runtime/seeds.h"
#include "process/core/client_gateway.h"
#include "service/deployed.h"
#include "sim/servers/operator.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {
namespace {

// Nodes of a service with default options, but for a short node timeout.
struct NewNodes : Deployed {
  NewNodes() : Deployed({.nodes = 0, .asks = false}) {}

  void Start(const std::vector<Name>& names, const std::vector<Name>& seeds = {kAll}) {
    for (const Name& name : names) {
      ServerOptions options;
      options.node = Options::Loopback();
      for (const Name& seed : seeds) options.seeds.push_back({seed, 1});
      options.bootstrap = mode;
      REQUIRE(Add(name, options).ok());
    }
  }
  absl::Status Bootstrap(const Name& name, const BootstrapOrder& order = {}) {
    return ctl::Bootstrap(tool.At(name, absl::Seconds(10)), order);
  }
  void Found(const std::vector<Name>& seeds = {kAll}) {
    Start({"a", "b", "c"}, seeds);
    if (mode != BootstrapMode::kAutomatic) REQUIRE(Bootstrap("a") == absl::OkStatus());
    REQUIRE(Join({"a", "b", "c"}));
    cluster.Advance(absl::Seconds(3));
  }
  // Whether these nodes become members of the cluster of the first.
  bool Join(const std::vector<Name>& names) {
    const auto is_member = [&](const Name& name) {
      const auto own = View(name)->record(), first = View(names.front())->record();
      return own && first && own->member && own->cluster_id == first->cluster_id;
    };
    return Within(absl::Seconds(20), [&] { return std::ranges::all_of(names, is_member); });
  }
  bool StayNew(const std::vector<Name>& names) {
    const auto has_cluster = [this](const Name& name) { return View(name)->record() != nullptr; };
    return !Within(absl::Seconds(20), [&] { return std::ranges::any_of(names, has_cluster); });
  }
  Endpoint AddressOf(const Name& name) { return View(name)->self().client; }

  std::optional<BootstrapMode> mode;
  sim::Operator tool{*this};
};

bool IsRefusal(const absl::Status& status, const std::string& words) {
  INFO(status);
  CHECK(absl::StrContains(status.message(), words));
  return absl::IsFailedPrecondition(status);
}

TEST_CASE("New nodes wait for the command, which their logs and their status name") {
  NewNodes nodes;
  nodes.Start({"a", "b", "c"});
  REQUIRE(nodes.StayNew({"a", "b", "c"}));
  for (const char* name : {"a", "b", "c"}) {
    const std::string command = "clusterkit-ctl " + nodes.tool.AddressOf(name) + " bootstrap";
    CHECK(absl::StrContains(nodes.site(name).notices, command));
    const admin::Assessment status = admin::Assess(nodes.tool.At(name).Look().value());
    CHECK(status.state == admin::Assessment::State::kDown);
    CHECK(status.findings.front().command == command);
  }
  const Name asked = GENERATE("a", "b", "c");  // One of them is the proposer.
  REQUIRE(nodes.Bootstrap(asked) == absl::OkStatus());
  CHECK(nodes.Join({"a", "b", "c"}));
  CHECK(absl::IsAlreadyExists(nodes.Bootstrap("b")));
}

TEST_CASE("Three nodes grow to seven while the network is late, and stay one cluster") {
  NewNodes nodes;
  nodes.mode = GENERATE(BootstrapMode::kManual, BootstrapMode::kAutomatic);
  nodes.Found();
  const std::vector<Name> later = {"d", "e", "f", "g"};
  nodes.Start(later);
  nodes.cluster.Partition({{"a", "b", "c"}});
  CHECK(nodes.StayNew(later));
  CHECK(IsRefusal(nodes.Bootstrap("d"), nodes.tool.AddressOf("a")));
  nodes.cluster.Heal();
  CHECK(nodes.Join(nodes.cluster.names()));
}

TEST_CASE("A node whose name lists it alone does not begin alone, unless the operator says so") {
  NewNodes nodes;
  nodes.mode = GENERATE(BootstrapMode::kManual, BootstrapMode::kAutomatic);
  nodes.Start({"a"});
  CHECK(nodes.StayNew({"a"}));
  CHECK(IsRefusal(nodes.Bootstrap("a"), "1 of the 3 distinct nodes"));
  CHECK(nodes.Bootstrap("a", {.expect = 1}) == absl::OkStatus());
}

TEST_CASE("A bootstrap goes without a silent address only if the operator excludes it") {
  NewNodes nodes;
  nodes.mode = GENERATE(BootstrapMode::kManual, BootstrapMode::kAutomatic);
  nodes.Start({"a", "b", "c"});
  const Endpoint silent = nodes.AddressOf("c");
  nodes.cluster.Crash("c", /*lose_unsynced=*/true, /*host_gone=*/true);
  CHECK(IsRefusal(nodes.Bootstrap("a", {.expect = 2}), "--without=" + nodes.tool.AddressOf("c")));
  CHECK(nodes.StayNew({"a", "b"}));
  REQUIRE(nodes.Bootstrap("a", {.without = {silent}}) == absl::OkStatus());
  CHECK(nodes.Join({"a", "b"}));
}

TEST_CASE("A bootstrap waits for the silent seed of another founder, too") {
  NewNodes nodes;
  nodes.Found({"a", "b", "c"});
  nodes.Start({"d"}, {"d", "e"});
  nodes.Start({"e"}, {"a", "d"});
  nodes.cluster.Partition({{"a", "b", "c"}});
  CHECK(absl::IsDeadlineExceeded(nodes.Bootstrap("d", {.expect = 2})));
  CHECK(nodes.StayNew({"d", "e"}));
}

TEST_CASE("Only a node in memory with nothing but loopback addresses begins by itself") {
  const auto begins = [](const char* own, const char* seed, bool durable) {
    return SeedOptions{.buses = {{"127.0.0.1", 1}, {seed, 2}}, .durable = durable}.IsAutomatic(own);
  };
  for (const char* loopback : {"127.0.0.2", "::1", "localhost"})
    CHECK(begins(loopback, loopback, false));
  CHECK_FALSE(begins("127.0.0.1", "127.0.0.1", true));
  for (const char* other : {"10.0.0.1", "127.example.com", "store"}) {
    CHECK_FALSE(begins(other, "127.0.0.1", false));
    CHECK_FALSE(begins("127.0.0.1", other, false));
  }
}

TEST_CASE("A cluster that was begun by mistake stops answering when it finds the elder one") {
  NewNodes nodes;
  nodes.Found();
  BootstrapOrder order{.expect = 1};
  for (const char* name : {"a", "b", "c"}) order.without.push_back(nodes.AddressOf(name));
  nodes.Start({"d"});
  nodes.cluster.Partition({{"a", "b", "c"}});
  REQUIRE(nodes.Bootstrap("d", order) == absl::OkStatus());
  const auto write = [&] {
    Outcome result;
    nodes.service("d").Write(SlotId{7}, kCount, Safety::kSafe,
                             [&](const Outcome& outcome) { result = outcome; });
    nodes.cluster.Advance(absl::Seconds(5));
    return result.text;
  };
  REQUIRE(write() == "1");
  nodes.cluster.Heal();
  nodes.cluster.Advance(absl::Seconds(5));
  CHECK(absl::StrContains(write(), "elder cluster"));
  CHECK(sim::Operator::BackUp(nodes.tool.At("d")).value().contains(SlotId{7}));
}

TEST_CASE("A node that is left over from a lost cluster does not stop the cluster's successor") {
  NewNodes nodes;
  nodes.Found();
  const BootstrapOrder order{
      .expect = 1, .without = {nodes.AddressOf("a"), nodes.AddressOf("b"), nodes.AddressOf("c")}};
  for (const char* name : {"a", "b", "c"}) nodes.cluster.Crash(name);
  nodes.Start({"d"});
  REQUIRE(nodes.Bootstrap("d", order) == absl::OkStatus());
  nodes.cluster.Advance(absl::Seconds(5));
  REQUIRE(nodes.cluster.Restart("a").ok());
  for (int count = 1; count <= 10; ++count) {
    Outcome result;
    nodes.service("d").Write(SlotId{7}, kCount, Safety::kSafe,
                             [&](const Outcome& outcome) { result = outcome; });
    nodes.cluster.Advance(absl::Seconds(1));
    REQUIRE(result.text == std::to_string(count));
  }
}

TEST_CASE("An order that could not be carried out lapses") {
  NewNodes nodes;
  nodes.Start({"a", "b", "c"});
  Node& node = nodes.cluster.node("a");
  REQUIRE(nodes.cluster.AdvanceUntil([&] { return node.Bootstrap().ok(); }, absl::Seconds(1)));
  nodes.cluster.Partition({{"c"}});
  nodes.cluster.Advance(absl::Seconds(5));
  nodes.cluster.Heal();
  CHECK(nodes.StayNew({"a", "b", "c"}));
}

TEST_CASE("An order is checked for its range") {
  NewNodes nodes;
  nodes.Start({"a"});
  Node& node = nodes.cluster.node("a");
  BootstrapOrder order{Service::Seeds::kMaxExpect, {}};
  order.without.resize(Service::Seeds::kMaxAddresses);
  CHECK(absl::IsUnavailable(node.Bootstrap(order)));
  order.without.emplace_back();
  CHECK(absl::IsInvalidArgument(node.Bootstrap(order)));
  for (const int expect : {-1, Service::Seeds::kMaxExpect + 1})
    CHECK(absl::IsInvalidArgument(node.Bootstrap({.expect = expect})));
}

TEST_CASE("Another installation at a lost address gets no data, and begins nothing") {
  NewNodes nodes;
  nodes.Found({"a", "b", "c"});
  nodes.Wipe("c");
  ServerOptions& other = nodes.site("c").options;
  other.seeds = {{"c", 1}};
  other.expect = 1;
  other.bootstrap = BootstrapMode::kAutomatic;
  nodes.Restart("c");
  CHECK(nodes.StayNew({"c"}));
  CHECK(IsRefusal(nodes.Bootstrap("c"), "looks for a node of its own at this address"));
}

TEST_CASE("A removed node stays out, although the seeds of the members lead to it") {
  NewNodes nodes;
  const std::vector<Name> four = {"a", "b", "c", "d"};
  const bool by_name = GENERATE(false, true);
  by_name ? nodes.Start(four) : nodes.Start(four, four);
  REQUIRE(nodes.Bootstrap("a") == absl::OkStatus());
  nodes.cluster.Advance(absl::Seconds(5));
  const NodeId id = nodes.cluster.IdOf("d");
  nodes.cluster.Crash("d");
  nodes.site("d").listed = false;
  nodes.cluster.Advance(absl::Seconds(10));
  ctl::Session session = nodes.tool.At("a");
  REQUIRE(ctl::Remove(session, id.ToHex()) == absl::OkStatus());
  nodes.cluster.Advance(absl::Seconds(5));
  nodes.cluster.Readdress("d");
  nodes.site("d").listed = true;
  nodes.Restart("d");
  CHECK_FALSE(
      nodes.Within(absl::Seconds(20), [&] { return nodes.View("a")->Find(id) != nullptr; }));
}

TEST_CASE("A recovery keeps the lasting id") {
  NewNodes nodes;
  nodes.Found();
  const uint64_t first = nodes.View("a")->record()->cluster_id;
  CHECK(nodes.View("a")->record()->lasting_id == first);
  for (const char* name : {"b", "c"}) nodes.cluster.Crash(name);
  ctl::Session session = nodes.tool.At("a");
  REQUIRE(ctl::Recover(session) == absl::OkStatus());
  nodes.Restart("a");
  REQUIRE(nodes.Join({"a"}));
  CHECK(nodes.View("a")->record()->cluster_id != first);
  CHECK(nodes.View("a")->record()->lasting_id == first);
}

TEST_CASE("A node executes no request of a client that has pinned another cluster") {
  NewNodes nodes;
  nodes.Start({"a"});
  REQUIRE(nodes.Bootstrap("a", {.expect = 1}) == absl::OkStatus());
  REQUIRE(nodes.Within(absl::Seconds(5), [&] { return nodes.service("a").status().ready; }));
  const uint64_t id = nodes.View("a")->record()->lasting_id;
  std::vector<client::Answer> answers;
  uint64_t told = 0;
  const auto hear = [&](LinkId /*link*/, const client::Answers& frame) {
    answers.insert(answers.end(), frame.answers.begin(), frame.answers.end());
    if (frame.version) told = frame.version->lasting_id;
  };
  const auto post = [&](std::function<void()> then) {
    nodes.cluster.After("a", absl::ZeroDuration(), std::move(then));
  };
  ClientGateway gateway(
      nodes.data("a"), &nodes.cluster.node("a"), {},
      {hear, [](LinkId /*link*/) { return size_t{0}; }, nodes.cluster.ClockOf("a"), post});
  gateway.OnOpen(LinkId{1});
  for (const uint64_t pinned : {id + 2, id}) {
    const client::Request write{answers.size() + 1, SlotId{7}, kCount, /*write=*/true};
    gateway.OnRequests(LinkId{1}, {.requests = {write}, .lasting_id = pinned});
    nodes.cluster.Advance(absl::Seconds(1));
  }
  CHECK(told == id);
  REQUIRE(answers.size() == 2);
  CHECK(answers[0].kind == client::Answer::Kind::kRefused);
  CHECK(answers[1].text == "1");
}

}  // namespace
}  // namespace clusterkit::deployment_test
