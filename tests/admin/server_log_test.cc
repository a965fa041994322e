// What the log of a simulated server says, beside what its status says.

#include "admin/log/server_log.h"

#include <string>

#include "service/grey_nodes.h"

namespace clusterkit::deployment_test {
namespace {

struct LoggedNodes : GreyNodes {
  LoggedNodes() : GreyNodes(3, absl::Minutes(5), absl::Seconds(15)) {
    Service& own = service("n1");
    log.Begin(cluster.node("n1"),
              {[&own] { return own.status().ready; }, [&own] { return own.Report(); }},
              Service::kTick);
  }
  ServerOptions OptionsOfLog() {
    ServerOptions options;
    options.on_log = [this](const LogLine& line) { said += line.text + "\n"; };
    return options;
  }
  void RunFor(absl::Duration time) {
    for (const Instant end = cluster.now() + time; cluster.now() < end; log.Tick())
      cluster.Advance(Service::kTick);
  }

  bool has_valid_certificate = true;
  std::string said;
  // The log gets no events here, and so posts nothing.
  ServerLog log{OptionsOfLog(),
                nullptr,
                {[this] { return cluster.now(); }, nullptr,
                 [this](const ServiceReport&) { return has_valid_certificate && IsReady("n1"); }}};
};

TEST_CASE("The log calls a node ready for as long as its status does") {
  LoggedNodes nodes;
  nodes.RunFor(absl::Seconds(6));
  nodes.SetSync("n1", 100);
  nodes.RunFor(absl::Seconds(4.5));
  REQUIRE(nodes.IsReady("n1"));
  CHECK_THAT(nodes.said, Catch::Contains("is not in sync") && !Catch::Contains("no longer ready"));
  nodes.RunFor(absl::Seconds(4));
  REQUIRE_FALSE(nodes.IsReady("n1"));
  CHECK_THAT(nodes.said, Catch::Contains("no longer ready"));
}

TEST_CASE("The log calls a node ready also if its view has not changed") {
  LoggedNodes nodes;
  nodes.asks = nodes.has_valid_certificate = false;
  nodes.RunFor(absl::Seconds(30));
  REQUIRE_THAT(nodes.said, !Catch::Contains("is ready"));
  const auto version = nodes.View("n1")->version();
  nodes.has_valid_certificate = true;
  nodes.RunFor(absl::Seconds(3));
  REQUIRE(nodes.View("n1")->version() == version);
  CHECK_THAT(nodes.said, Catch::Contains("is ready"));
}

}  // namespace
}  // namespace clusterkit::deployment_test
