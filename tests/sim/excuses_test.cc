// What a run excuses, and that it tells so.

#include <algorithm>
#include <string>

#include "clusterkit/sim/campaign.h"
#include "sim/campaign/actions.h"
#include "sim/campaign/known_limits.h"
#include "sim/data_plane.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

bool Reports(const RunResult& result, const std::string& rule) {
  return std::ranges::find(result.violations, rule, &Violation::rule) != result.violations.end();
}

TEST_CASE("a known defect is counted as an excuse, or reported if the script says so") {
  const FaultScript script{"cluster primaries=1 replicas=3 voting=always node-timeout=500ms",
                           {{absl::Seconds(1), "partition {p1 r1 | r2 r3}"},
                            {absl::Seconds(3), "forget p1 r3"},
                            {absl::Seconds(3), "forget r2 r1"},
                            {absl::Seconds(10), "heal"}}};
  FaultScript strict = script;
  strict.cluster += " excuse-known-defects=off";
  CHECK(Reports(RunScript(strict), "one-server"));
  strict.cluster += " safe-writes=on";
  CHECK(RunScript(strict).violations.empty());

  RunResult excused = RunScript(script);
  CHECK(excused.violations.empty());
  CHECK(excused.excuses.contains("known defect: forget"));
  excused.repaired = false;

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

TEST_CASE("a script that has turned metadata off still runs, with a notice") {
  const auto script = ParseScript(
      "cluster primaries=1 replicas=2 safe-writes=on record=off\n+1s upgrade p1\n+2s heal\n");
  REQUIRE(script.ok());
  CHECK(script->notices.size() == 2);
  CHECK(RunScript(*script).violations.empty());
}

TEST_CASE("a FORGET or a TAKEOVER that leaves one cluster excuses nothing") {
  Options options = Options::Loopback();
  Cluster cluster(1, options);
  DataPlane plane(cluster);
  REQUIRE(Form(cluster, {3, 1}).ok());
  KnownLimits limits(cluster, [] { return false; });
  const auto excuses_after = [&](const std::string& line) {
    REQUIRE(Actions(&cluster, &plane).Run(Command::Parse(line)).ok());
    limits.OnCommand(Command::Parse(line));
    cluster.Advance(absl::Milliseconds(10));
    Violations violations = {{"one-server", ""}, {"heals", ""}};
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
      RunScript({"cluster primaries=1 replicas=3 voting=always node-timeout=500ms "
                 "excuse-known-defects=off",
                 {{absl::Seconds(1), "crash r3"},
                  {absl::Seconds(1), "backup r3"},
                  {absl::Seconds(1), "restore r3"},
                  {absl::Seconds(1), "restart r3"},
                  {absl::Seconds(4), "partition {p1 r1 | r2 r3}"},
                  {absl::Seconds(5), "forget p1 r3"},
                  {absl::Seconds(5), "forget r2 r1"},
                  {absl::Seconds(10), "heal"}}});
  CHECK(Reports(result, "one-server"));
  CHECK(result.repaired);
}

}  // namespace
}  // namespace clusterkit::sim
