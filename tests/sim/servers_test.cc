// The campaign of servers, as a user calls it.

#include "clusterkit/sim/servers.h"

#include <memory>
#include <regex>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "service/text_machine.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

RunResult RunServerText(const std::string& text, const SimulatedService* service = nullptr) {
  const absl::StatusOr<FaultScript> script = ParseScript(text);
  REQUIRE(script.status() == absl::OkStatus());
  return RunScript(*script, {.workload = nullptr, .trace = true, .service = service});
}

std::string FirstBrokenRule(const RunResult& result) {
  return result.violations.empty() ? "" : result.violations.front().rule;
}

constexpr char kQuickServers[] =
    "servers seed=1 nodes=3 shards=6 node-timeout=1s quick-detection=on";

TEST_CASE("a script of servers gives the same run each time, also after it was printed") {
  const FaultScript script = DrawServerScript(3);
  const RunResult first = RunScript(script);
  CHECK(first.writes.acknowledged > 0);
  CHECK(RunServerText(FormatScript(script)).digest == first.digest);
  CHECK(RunScript(DrawServerScript(5)).digest != first.digest);
}

TEST_CASE("each drawn script of servers can be read, and the seeds draw each kind of fault") {
  std::string all;
  for (uint64_t seed = 0; seed < 500; ++seed) {
    const FaultScript script = DrawServerScript(seed);
    REQUIRE(ParseScript(FormatScript(script)).status() == absl::OkStatus());
    if (seed % 2 == 0) REQUIRE_FALSE(absl::StrContains(script.cluster, "node-timeout"));
    all += script.cluster;
  }
  for (const FaultKind& kind : ServerFaultKinds()) {
    INFO(kind.name);
    CHECK(absl::StrContains(all, kind.name));
  }
}

TEST_CASE("each drawn script of a group can be read, and steps of the other kind are refused") {
  std::string all;
  for (uint64_t seed = 0; seed < 500; ++seed) {
    const FaultScript script = DrawGroupScript(seed);
    REQUIRE(ParseScript(FormatScript(script)).status() == absl::OkStatus());
    all += script.cluster;
  }
  for (const FaultKind& kind : GroupFaultKinds()) CHECK(absl::StrContains(all, kind.name));
  CHECK_FALSE(ParseScript("servers group=on\n+1s burst\n").ok());
  CHECK_FALSE(ParseScript("servers\n+1s on voters 1ms leave n0\n").ok());
}

TEST_CASE("a step of servers that would be misread is refused, with its line") {
  const auto [step, why] = GENERATE(table<std::string, std::string>({
      {"explode n0", "there is no action explode"},
      {"crash $node", "need on MOMENT DELAY"},
      {"on dawn 1ms crash n0", "founding"},
      {"crash n0 for=soon", "soon"},
      {"link n0 n1 bends", "stalls"},
  }));
  const absl::Status status = ParseScript("servers seed=1\n+1s " + step + "\n").status();
  INFO(status.message());
  CHECK(absl::StrContains(status.message(), "line 2"));
  CHECK(absl::StrContains(status.message(), why));
}

TEST_CASE("a script of servers whose steps could do nothing is refused, or says so") {
  const auto refusal = [](const char* text) { return ParseScript(text).status().ToString(); };
  CHECK(absl::StrContains(refusal("servers nodes=3\n+1s crash n7\n"), "the last node is n2"));
  CHECK(absl::StrContains(refusal("servers pause-limit=1s\n+1s crash n0\n"), "step measure"));
  const RunResult result =
      RunServerText(kQuickServers + std::string("\n+3s on split 1ms crash n0\n"));
  CHECK(result.left_out == std::vector<std::string>{"crash n0: its moment has not come"});
}

TEST_CASE("a link is cut whichever node is the controller") {
  const std::string node = GENERATE("n0", "n1", "n2");
  const std::string step = "\n+3s link $controller " + node + " cut in out\n";
  CHECK(absl::StrContains(RunServerText(kQuickServers + step).trace, "# its link to"));
}

TEST_CASE("a copy that is elected amid the first snapshot of a restore begins anew") {
  // Two restarts without links between the copies leave the replicas in need of snapshots.
  std::string script = "servers seed=5 nodes=3 shards=3 node-timeout=1s restore=200000\n";
  const auto on_all = [&](const char* step, const char* rest) {
    for (const char* node : {" n0", " n1", " n2"}) absl::StrAppend(&script, step, node, rest, "\n");
  };
  on_all("+0s cut-port", "");
  on_all("+1.7s crash", " power for=100ms");
  on_all("+1.801s cut-port", "");
  on_all("+3s crash", " power for=100ms");
  on_all("+3.101s cut-port", "");
  const RunResult result = RunServerText(script + R"(+4s heal
+4s link n0 all slow latency=100ms for=3s
+4s link n1 all slow latency=100ms for=3s
+4.7s crash n2 for=6s
+12s heal
)");
  CHECK(absl::StrContains(result.trace, "this copy was elected amid a snapshot"));
  CHECK(FirstBrokenRule(result).empty());
}

TEST_CASE("a pause beyond the limit of the script is a failure") {
  const std::string steps = "\n+3s measure\n+4s pause n0\n+6s heal\n";
  CHECK(FirstBrokenRule(RunServerText(kQuickServers + (" pause-limit=2s" + steps))).empty());
  CHECK(FirstBrokenRule(RunServerText(kQuickServers + (" pause-limit=100ms" + steps))) ==
        "pause-is-short");
}

TEST_CASE("far or slow nodes without a fault keep their primaries") {
  const auto [script, most] = GENERATE(table<std::string, size_t>({
      {"servers seed=1 nodes=3 latency=140ms\n+40s heal\n", 0},
      {"servers seed=1 nodes=3\n+20s disk n0 slow sync=300ms\n+20s disk n1 slow sync=300ms\n"
       "+20s disk n2 slow sync=300ms\n+80s heal\n",
       2},
  }));
  const RunResult result = RunServerText(script);
  CHECK(FirstBrokenRule(result).empty());
  const std::vector<std::string> parts = absl::StrSplit(result.trace, "makes no progress");
  CHECK(parts.size() - 1 <= most);
}

// Its snapshots leave the data out.
struct ForgetfulMachine final : TextMachine {
  Pieces Copy(SlotId /*slot*/) override {
    return [] { return std::string(); };
  }
};

TEST_CASE("a mistake in a user's state machine is found, shortened, and replayed") {
  SimulatedService service;
  service.machines = [] { return std::make_unique<InMemory<ForgetfulMachine>>(); };
  service.request = [](Rng& rng) {
    return ServiceUnderTest::Request{SlotId{static_cast<uint16_t>(2700 * rng.Below(6) + 2000)},
                                     rng.Chance(500), "x"};
  };
  const std::string text =
      std::string(kQuickServers) +
      "\n+3s clock n1 wall=5s\n+3s link n0 n1 slow latency=5ms for=100ms\n+5s join\n+9s heal\n";
  const std::string rule = FirstBrokenRule(RunServerText(text, &service));
  REQUIRE(rule == "linearizable");
  const FaultScript shortest = Minimise(ParseScript(text).value_or(FaultScript()), rule,
                                        {.workload = nullptr, .service = &service});
  CHECK_FALSE(absl::StrContains(FormatScript(shortest), "clock"));
  CHECK(FirstBrokenRule(RunServerText(FormatScript(shortest), &service)) == rule);

  service.machines = [] { return std::make_unique<InMemory<TextMachine>>(); };
  CHECK(FirstBrokenRule(RunServerText(text, &service)).empty());
}

TEST_CASE("a disk that has hung for less than the controller's patience moves no primary") {
  const RunResult result = RunServerText(
      "servers seed=1 nodes=3 latency=100us jitter=100us sync-threads=32 shards=24\n"
      "+16s measure\n+20s disk n1 hangs for=700ms\n+26s heal\n");
  CHECK(FirstBrokenRule(result).empty());
  CHECK_FALSE(absl::StrContains(result.trace, "makes no progress"));
}

TEST_CASE("a spare member takes the vote of one that leaves, also if commits are slow") {
  std::string script = "servers seed=1 group=on nodes=4\n";
  for (int node = 0; node < 4; ++node)
    absl::StrAppend(&script, "+8s disk n", node, " slow sync=600ms\n");
  const int leaver = GENERATE(0, 1, 2, 3);
  const RunResult result =
      RunServerText(absl::StrCat(script, "+10s stop n", leaver, "\n+25s heal"));
  CHECK(FirstBrokenRule(result).empty());
  CHECK_FALSE(absl::StrContains(result.trace, "of its 2 voters"));
}

TEST_CASE("the copies of a node that cannot dial are replaced, unless it can again in time") {
  const bool recovers = GENERATE(false, true);
  const RunResult result = RunServerText(
      absl::StrCat("servers seed=1 nodes=4 shards=4 node-timeout=1000ms replace-after=6s\n"
                   "+5s link n3 all blocks out",
                   recovers ? " for=3s" : "", "\n+20s heal\n"));
  CHECK(FirstBrokenRule(result).empty());
  const size_t removal = result.trace.find("remove the copy on node");
  CHECK((removal < result.trace.find("# heal")) != recovers);
  const size_t warning = result.trace.find("counts as unreachable, because it cannot connect");
  CHECK(warning < removal);
}

// A shard with copies on both nodes stalls, and so passes from one of them to the other.
TEST_CASE("two isolated nodes lose their copies in time, although stalled shards come to them") {
  const RunResult result = RunServerText(absl::StrCat(
      "servers seed=", GENERATE(1, 2), " nodes=5 shards=4 node-timeout=1000ms replace-after=6s\n",
      "+5s link n3 all blocks out\n+5s link n4 all blocks out\n+15s heal\n"));
  CHECK(FirstBrokenRule(result).empty());
  CHECK(result.trace.find("remove the copy on node") < result.trace.find("# heal"));
}

TEST_CASE("a controller that cannot dial makes room for one that replaces a lost voter") {
  const RunResult result = RunServerText(
      "servers seed=1 nodes=4 latency=100us jitter=0us node-timeout=1000ms replace-after=5s\n"
      "+5s link $controller all blocks out\n+8s lose n0\n+20s heal\n");
  CHECK(FirstBrokenRule(result).empty());
  const size_t weak =
      result.trace.find("survives the failure of 0 more", result.trace.find("# lose"));
  CHECK(result.trace.find("the voters are", weak) < result.trace.find("# heal"));
}

// The copy on n2 is removed a second before the disaster, and the planner then chooses n2 again.
TEST_CASE("a recovery from a removed copy keeps the writes that the copy took while in sync") {
  const RunResult result = RunServerText(
      "servers seed=8 nodes=5 latency=2000us jitter=0us zones=3 drift=241 shards=4 "
      "reads=confirmed\n"
      "+18.026s join\n+18.121s link $controller all cut out\n"
      "+23.651s link $controller all cut out for=1472ms\n+24.669s busy $controller\n"
      "+27.192s disaster n0 n5 n4\n");
  CHECK(FirstBrokenRule(result).empty());
  CHECK(result.trace.find("remove the copy on node") < result.trace.find("# is gone for good"));
  CHECK(absl::StrContains(result.trace, "goes on from a copy that may lack the last writes"));
}

}  // namespace
}  // namespace clusterkit::sim
