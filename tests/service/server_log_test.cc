// What the log of a simulated server says, beside what its status says.

#include "server/log/server_log.h"

#include <string>

#include "service/grey_nodes.h"

namespace clusterkit::deployment_test {
namespace {

TEST_CASE("The log calls a node ready for as long as its status does") {
  GreyNodes nodes(3, absl::Minutes(5), absl::Seconds(15));
  const auto is_ready = [&](const ServiceReport& /*report*/) { return nodes.IsReady("n1"); };
  std::string said;
  ServerOptions options;
  options.on_log = [&](const LogLine& line) { said += line.text + "\n"; };
  ServerLog log(options, nullptr, {[&] { return nodes.cluster.now(); }, nullptr, is_ready});
  log.Begin(nodes.cluster.node("n1"), &nodes.service("n1"), Service::kTick);
  const auto run_for = [&](absl::Duration time) {
    for (const Instant end = nodes.cluster.now() + time; nodes.cluster.now() < end; log.Tick())
      nodes.cluster.Advance(Service::kTick);
  };

  run_for(absl::Seconds(6));
  nodes.SetSync("n1", 100);
  run_for(absl::Seconds(4.5));
  REQUIRE(is_ready({}));
  CHECK_THAT(said, Catch::Contains("is not in sync") && !Catch::Contains("no longer ready"));
  run_for(absl::Seconds(4));
  REQUIRE_FALSE(is_ready({}));
  CHECK_THAT(said, Catch::Contains("no longer ready"));
}

}  // namespace
}  // namespace clusterkit::deployment_test
