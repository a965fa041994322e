// How the details of a group member or a service node travel on the bus.

#include "membership/job_details.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

TEST_CASE("a job's details travel under the keys that release 0.4.0 reads") {
  const NodeDetails own{.hostname = {}, .name = {}, .metadata = {{"api", "80"}}};
  const JobDetails job{.partitions = 6, .yields = true, .backup = 0, .suspected_calls = "1:1:0"};
  const NodeDetails wire = ToWire(own, job);
  CHECK(wire.metadata == decltype(wire.metadata){{"api", "80"},
                                                 {"clusterkit:died-in", "1:1:0"},
                                                 {"clusterkit:partitions", "6"},
                                                 {"clusterkit:yields", "yes"},
                                                 {"initial-data", "unknown"}});
  CHECK(JobsPart(wire) == job);
  CHECK(ProgramsPart(ToWire(own, {.partitions = 6, .yields = true})) == own);
}

TEST_CASE("a program cannot speak for its job, and a peer's bad number reads as the default") {
  NodeDetails details;
  details.metadata["clusterkit:partitions"] = GENERATE("4097", "-1", "six", "");
  CHECK(JobsPart(details) == JobDetails());
  details.metadata["clusterkit:yields"] = "yes";
  CHECK(ToWire(details, {}).Empty());
}

}  // namespace

}  // namespace clusterkit
