// Copies that differ, in a whole cluster.

#include <memory>
#include <string>

#include "clusterkit/sim/servers.h"
#include "service/text_machine.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

// Writes down in which copy a record was executed.
struct Careless : TextMachine {
  absl::StatusOr<std::string> Apply(const Change& record) override {
    texts[record.slot.value] = std::string(record.data) + std::to_string(number);
    return "";
  }
  static inline int made = 0;
  const int number = ++made;
};

TEST_CASE("A state machine that does not follow from its records alone is found out") {
  SimulatedService service;
  service.machines = [] { return std::make_unique<InMemory<Careless>>(); };
  service.request = [](Rng& rng) {
    return ServiceUnderTest::Request{SlotId{static_cast<uint16_t>(rng.Below(8))}, true, "x"};
  };
  const absl::StatusOr<FaultScript> script =
      ParseScript("servers seed=1 nodes=3 shards=6 node-timeout=1s\n+8s heal\n");
  REQUIRE(script.ok());
  const RunResult result =
      RunScript(*script, {.workload = nullptr, .trace = true, .service = &service});
  CHECK(result.trace.contains("differed from"));
  REQUIRE(result.violations.size() == 1);  // The service answers all the same.
  CHECK(result.violations[0].rule == "copies-agree");
}

}  // namespace
}  // namespace clusterkit::sim
