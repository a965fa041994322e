// What a run excuses, and that it tells so.

#include <algorithm>
#include <string>

#include "clusterkit/sim/actions.h"
#include "clusterkit/sim/campaign.h"
#include "sim/campaign/known_limits.h"
#include "sim/data_plane.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

bool Reports(const RunResult& result, const std::string& rule) {
  return std::ranges::find(result.violations, rule, &Violation::rule) != result.violations.end();
}

TEST_CASE("a known defect is counted as an excuse, or reported if the script says so") {
  FaultScript script{"cluster primaries=2 replicas=2 node-timeout=500ms safe-writes=on record=off",
                     {{absl::Seconds(2), "import p2 0-99"}}};
  FaultScript strict = script;
  strict.cluster += " excuse-known-defects=off";
  CHECK(Reports(RunScript(strict), "safe-writes-kept"));

  const RunResult excused = RunScript(script);
  CHECK(excused.violations.empty());
  CHECK(excused.excuses.contains("known defect: slots taken by command"));
  CHECK_FALSE(excused.repaired);

  CampaignReport report, sum;
  report.Add(script, excused);
  RunResult repaired;
  repaired.repaired = true;
  report.Add(script, repaired);
  sum.Merge(report);
  CHECK(sum.excused() == 1);
  CHECK(sum.repaired() == 1);
  CHECK(sum.Table().find("50.0%") != std::string::npos);
}

TEST_CASE("with a record, only the taint excuses slots that are taken by command") {
  const RunResult result =
      RunScript({"cluster primaries=2 replicas=2 node-timeout=500ms safe-writes=on",
                 {{absl::Seconds(2), "import p2 0-99"}}});
  CHECK(result.violations.empty());
  CHECK(result.excuses.size() == 1);
  CHECK(result.excuses.contains("taint"));
}

// docs/internals/older_modes.md lists these limits of the rules of 0.1, and a rare seed of
// --upgrade meets one.
TEST_CASE("DELSLOTS loses safe writes only without a record, and only its slots are excused") {
  FaultScript script;
  SECTION("the replaced primary returns with a slot that its successor has dropped") {
    script = {"cluster primaries=1 replicas=1 witnesses=1 voting=always min-copies=1",
              {{absl::Seconds(1), "crash p1"}, {absl::Seconds(3), "delslots r1 7"}}};
  }
  SECTION("an import takes a slot that its source has dropped") {
    script = {"cluster primaries=2 replicas=2",
              {{absl::Seconds(1), "delslots p1 7"}, {absl::Seconds(1), "receive p2 7 p1"}}};
    script.steps.push_back({absl::Seconds(4), "heal"});
  }
  script.cluster += " node-timeout=500ms safe-writes=on full-coverage=off";
  CHECK(RunScript(script).violations.empty());
  script.cluster += " record=off";
  const RunResult excused = RunScript(script);
  CHECK(excused.violations.empty());
  CHECK(excused.excuses.contains("known limit: delslots"));
  script.cluster += " excuse-known-defects=off";
  CHECK(Reports(RunScript(script), "safe-writes-kept"));
}

FaultScript WithUpgrade(FaultScript script, std::initializer_list<const char*> nodes) {
  absl::Duration at = script.steps.back().at;
  for (const std::string node : nodes) {
    at += absl::Seconds(1);
    for (const char* step : {"upgrade ", "crash ", "restart "})
      script.steps.push_back({at, step + node});
  }
  script.steps.push_back({at + absl::Seconds(6), "heal"});
  return script;
}

TEST_CASE("FORGET and TAKEOVER excuse two clusters, and only without a record") {
  FaultScript script;
  std::string excuse;
  SECTION("a voter is forgotten on each side of a partition") {
    script = {"cluster primaries=1 replicas=3 voting=always",
              {{absl::Seconds(1), "partition {p1 r1 | r2 r3}"},
               {absl::Seconds(3), "forget p1 r3"},
               {absl::Seconds(3), "forget r2 r1"},
               {absl::Seconds(10), "heal"}}};
    excuse = "known limit: two clusters by forget";
  }
  SECTION("the only voter is replaced behind a partition") {
    script = WithUpgrade({"cluster primaries=1 replicas=1 min-copies=1 full-coverage=off",
                          {{absl::Seconds(1), "partition {p1 | r1}"},
                           {absl::Seconds(3), "failover r1 takeover"},
                           {absl::Seconds(4), "overrule r1"}}},
                         {"p1", "r1"});
    excuse = "known limit: two clusters by takeover";
  }
  script.cluster += " node-timeout=500ms safe-writes=on";
  CHECK_FALSE(RunScript(script).excuses.contains(excuse));
  script.cluster += " record=off";
  const RunResult excused = RunScript(script);
  CHECK(excused.violations.empty());
  CHECK(excused.excuses.contains(excuse));
  script.cluster += " excuse-known-defects=off";
  CHECK(Reports(RunScript(script), "safe-writes-kept"));
}

TEST_CASE("a FORGET or a TAKEOVER that leaves one cluster excuses nothing") {
  Options options = Options::Loopback();
  options.safe_writes = true;
  options.allow_record = false;
  Cluster cluster(1, options);
  DataPlane plane(cluster);
  REQUIRE(Form(cluster, {3, 1}).ok());
  KnownLimits limits(cluster, plane, [] { return false; });
  const auto excuses_after = [&](const std::string& line) {
    REQUIRE(Actions(&cluster, &plane).Run(Command::Parse(line)).ok());
    limits.OnCommand(Command::Parse(line));
    cluster.Advance(absl::Milliseconds(10));
    Violations violations = {{"safe-writes-kept", ""}, {"heals", ""}};
    Excuses excuses;
    limits.Excuse(violations, excuses);
    CHECK(violations.back().rule == "heals");
    return violations.size() == 1;
  };
  CHECK_FALSE(excuses_after("forget p1 p2"));
  CHECK_FALSE(excuses_after("failover r3 takeover"));
  CHECK(excuses_after("forget p1 r3"));
}

TEST_CASE("a move of slots needs no excuse") {
  const RunResult result =
      RunScript({"cluster primaries=2 replicas=2 node-timeout=500ms safe-writes=on",
                 {{absl::Seconds(2), "move p1 0-99 p2"}}});
  CHECK(result.violations.empty());
  CHECK(result.excuses.empty());
}

TEST_CASE("a node that gets its own current file back excuses nothing") {
  const RunResult result =
      RunScript({"cluster primaries=1 replicas=3 voting=always node-timeout=500ms safe-writes=on "
                 "record=off "
                 "excuse-known-defects=off",
                 {{absl::Seconds(1), "crash r3"},
                  {absl::Seconds(1), "backup r3"},
                  {absl::Seconds(1), "restore r3"},
                  {absl::Seconds(1), "restart r3"},
                  {absl::Seconds(4), "partition {p1 r1 | r2 r3}"},
                  {absl::Seconds(5), "forget p1 r3"},
                  {absl::Seconds(5), "forget r2 r1"},
                  {absl::Seconds(10), "heal"}}});
  CHECK(Reports(result, "safe-writes-kept"));
  CHECK(Reports(result, "one-server"));
  CHECK(result.repaired);
}

}  // namespace
}  // namespace clusterkit::sim
