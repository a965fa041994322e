// What a run excuses, and that it tells so.

#include <algorithm>
#include <string>

#include "clusterkit/sim/campaign.h"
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

// docs/older_modes.md lists these limits of the rules of 0.1, and a rare seed of --upgrade meets
// one.
TEST_CASE("DELSLOTS loses safe writes only without a record, and nothing excuses that") {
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
  CHECK(Reports(RunScript(script), "safe-writes-kept"));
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
