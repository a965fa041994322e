// The campaign of pods itself: its scripts, and what its runs excuse.

#include <algorithm>
#include <string>

#include "sim/pods/setup.h"
#include "sim/pods/stage.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

std::string RefusalOfPods(const std::string& text) {
  return std::string(ParseScript(text).status().message());
}

RunResult PlayPods(const std::string& text) {
  const absl::StatusOr<FaultScript> script = ParseScript(text);
  REQUIRE(script.status() == absl::OkStatus());
  RunResult result = RunScript(*script);
  INFO((result.violations.empty() ? "" : result.violations.front().text));
  REQUIRE(result.violations.empty());
  return result;
}

TEST_CASE("each drawn script of pods can be saved and read again, and odd seeds have an arbiter") {
  for (uint64_t seed = 0; seed < 500; ++seed) {
    CAPTURE(seed);
    const std::string text = FormatScript(DrawPodScript(seed));
    const absl::StatusOr<FaultScript> read = ParseScript(text);
    REQUIRE(read.status() == absl::OkStatus());
    REQUIRE(FormatScript(*read) == text);
    REQUIRE(ReadPodSetup(read->cluster).value_or(PodSetup()).arbiter == (seed % 2 == 1));
  }
}

TEST_CASE("a run of pods repeats exactly from its saved script, with a trace or without") {
  const FaultScript script = DrawPodScript(4);
  const RunResult traced = RunScript(script, {.workload = nullptr, .trace = true});
  CHECK(traced.frames > 100);
  CHECK(PlayPods(FormatScript(script)).digest == traced.digest);
}

TEST_CASE("a script of pods that could not do what it says is refused") {
  using Catch::Contains;
  CHECK_THAT(RefusalOfPods("pods replicas=33"), Contains("1 to 32 are allowed"));
  CHECK_THAT(RefusalOfPods("pods\n+1s recover"), Contains("there is no action recover for pods"));
  CHECK_THAT(RefusalOfPods("pods\n+1s lose n0"), Contains("unexpected word n0"));
  CHECK_THAT(RefusalOfPods("pods\n+1s cut any"), Contains("for=TIME is missing"));
  CHECK_THAT(RefusalOfPods("pods\n+1s cut any for=inf"), Contains("at most 1h"));
  CHECK_THAT(RefusalOfPods("pods\n+1s scale"), Contains("replicas=COUNT is missing"));
  CHECK_THAT(RefusalOfPods("pods\n+1s rollout surge=0"), Contains("needs a surge"));
  CHECK_THAT(RefusalOfPods("pods\n+1s arbiter fails all for=1s"), Contains("needs arbiter=on"));
  CHECK_THAT(RefusalOfPods("pods\n+1s end-proxy any for=1s"), Contains("needs proxied="));
  CHECK_THAT(RefusalOfPods("pods partitions=4097"), Contains("0 to 4096 are allowed"));
  CHECK_THAT(RefusalOfPods("pods\n+1s flags"), Contains("partitions=COUNT is missing"));
  CHECK_THAT(RefusalOfPods("pods\n+1s hold any"), Contains("for=TIME is missing"));
}

TEST_CASE("the death of most voters is counted as excused, but not with an arbiter") {
  const std::string steps = "\n+20s lose any count=2";
  CHECK(PlayPods("pods replicas=3" + steps).excuses == Excuses{"a majority of the voters died"});
  CHECK(PlayPods("pods replicas=3 arbiter=on" + steps).excuses.empty());
}

// The longest time in which some slot has had no owner.
absl::Duration LongestGap(PodStage& stage, absl::Duration length) {
  absl::Duration gap, longest;
  for (const Instant end = stage.world().now() + length; stage.world().now() < end;) {
    stage.FinishTurn();
    REQUIRE(!stage.broken());
    gap = stage.apps()[0].owners.unowned() > 0 ? gap + PodStage::kTurn : absl::ZeroDuration();
    longest = std::max(longest, gap);
  }
  return longest;
}

TEST_CASE("a group outlasts ten minutes without the API server, with a failover and a restart") {
  PodStage stage({.seed = 1, .arbiter = true, .api_server = true}, /*trace=*/false);
  Application& app = stage.apps()[0];
  app.orchestrator.Scale(3, Orchestrator::kGrace);
  CHECK(LongestGap(stage, absl::Seconds(20)) < absl::Seconds(9));
  app.row.Strike("unreachable", {}, absl::Minutes(10));
  CHECK(LongestGap(stage, absl::Minutes(4)) == absl::ZeroDuration());
  for (const size_t victim : {0, 1}) {
    app.orchestrator.Crash(*stage.world().Living(0)[victim], absl::Seconds(5), /*power=*/true);
    CHECK(LongestGap(stage, absl::Minutes(3)) < absl::Seconds(5));
  }
  CHECK(LongestGap(stage, absl::Seconds(30)) < absl::Seconds(1));
  CHECK(stage.WhyNotAtRest(app, stage.world().Living(0), absl::Seconds(30)).empty());
}

TEST_CASE("new pods find each other by the API server's value while their name lags") {
  PodStage stage({.seed = 1, .arbiter = true, .api_server = true, .name_lag = absl::Hours(1)},
                 /*trace=*/false);
  Application& app = stage.apps()[0];
  app.orchestrator.Scale(3, Orchestrator::kGrace);
  stage.Advance(absl::Seconds(10));
  CHECK(std::ranges::all_of(stage.world().Living(0),
                            [&](const Pod* pod) { return app.shares.IsReady(*pod); }));
}

TEST_CASE("a spare that has just died does not hold up two voters that leave") {
  CHECK(PlayPods("pods seed=3 replicas=3 release=0s\n"
                 "+2s scale replicas=4\n"
                 "+9.9s lose newest replaced=20s\n"
                 "+10s delete oldest count=2 grace=5s replaced=20s")
            .excuses.empty());
}

TEST_CASE("new pods that are cut off found a second group only by an operator's mistake") {
  const std::string steps = "\n+20s late-routes for=16s\n+20.1s scale replicas=5";
  const std::string mistake = "\n+24s bootstrap newest";
  for (const char* mode : {"automatic", "manual"}) {
    const std::string pods = std::string("pods replicas=2 bootstrap=") + mode + steps;
    CHECK(PlayPods(pods).excuses.empty());
    CHECK(PlayPods(pods + mistake).excuses == Excuses{"a second group was unavoidable"});
  }
  CHECK(PlayPods("pods replicas=2 arbiter=on" + steps + mistake).excuses.empty());
}

}  // namespace
}  // namespace clusterkit::sim
