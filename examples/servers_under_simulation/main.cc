// The counters of ../sharded_counter in the campaign of servers. --help tells the arguments.

#include <memory>
#include <string>

#include "clusterkit/sim/servers.h"
#include "sharded_counter/counters.h"

int main(int argc, char** argv) {
  clusterkit::sim::SimulatedService service;
  service.machines = [] { return std::make_unique<clusterkit::InMemory<Counters>>(); };
  service.request = [](clusterkit::Rng& rng) -> clusterkit::sim::ServiceUnderTest::Request {
    // Keys with the same {tag} are in one slot, so that requests meet.
    const uint64_t name = rng.Below(3), tag = rng.Below(5);
    const std::string key = "{" + std::to_string(tag) + "}" + std::to_string(name);
    return {clusterkit::SlotForKey(key), /*write=*/rng.Chance(700), key};
  };
  return clusterkit::sim::CampaignMain(argc, argv, service);
}
