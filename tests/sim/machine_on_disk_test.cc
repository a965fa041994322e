// What a simulated disk keeps of a state machine.

#include "sim/machine_on_disk.h"

#include <memory>
#include <set>
#include <string>

#include "service/text_machine.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

TEST_CASE("A restart keeps what was synced, and any number of later changes with their bookmark") {
  std::set<std::string> found;
  for (uint64_t seed = 0; seed < 50; ++seed) {
    MachineOnDisk disk([] { return std::make_unique<TextMachine>(); });
    REQUIRE(disk.Restore({SlotId{1}, "a", "1"}, /*first=*/true).ok());
    StateMachine::Wait wait = disk.Sync("1");
    REQUIRE(disk.Apply({SlotId{1}, "b", "2"}).ok());  // Too late for that sync.
    REQUIRE(wait().ok());
    REQUIRE(disk.Restore({SlotId{1}, "", "3"}, /*first=*/true).ok());
    (void)disk.Sync("3");  // The process ends before the disk is done.
    Rng rng(seed);
    disk.Restart(rng);
    found.insert(disk.Bookmark() + *disk.Read(SlotId{1}, ""));
  }
  CHECK(found == std::set<std::string>{"1a", "2ab", "3"});
}

}  // namespace
}  // namespace clusterkit::sim
