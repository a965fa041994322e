// How the events of a move are folded for a log.

#include "admin/log/event_folder.h"

#include <cstdint>
#include <vector>

#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

Event Rebound(uint16_t first, uint16_t last, uint8_t to = 2) {
  SlotsRebound rebound;
  for (uint16_t slot = first; slot <= last; ++slot)
    rebound.changes.push_back({SlotId{slot}, TestNode(1), TestNode(to)});
  return rebound;
}
Event Stable(uint16_t first, uint16_t last) {
  return SlotMigrationChanged{SlotMigrationChanged::Cause::kOwnerMoved,
                              SlotSet::Of({SlotId{first}, SlotId{last}}), std::nullopt};
}
Event Imported(uint64_t from, uint64_t to) {
  return ConfigEpochChanged{ConfigEpochChanged::Cause::kImport, Epoch{from}, Epoch{to}, {}};
}

struct FoldedLog {
  std::vector<Event> heard;
  EventFolder folder{[this](const Event& event) { heard.push_back(event); }};
};

TEST_CASE("the batches of a move become two events of each kind, which name all slots") {
  FoldedLog log;
  for (uint16_t slot = 0; slot < 100; ++slot) {
    for (const Event& event : {Imported(slot, slot + 1U), Rebound(slot, slot), Stable(slot, slot)})
      log.folder.Add(event, At({}));
  }
  log.folder.Tick(At(EventFolder::kQuiet / 2));
  CHECK(log.heard.size() == 3);
  log.folder.Tick(At(EventFolder::kQuiet));
  CHECK(log.heard == std::vector{Imported(0, 1), Rebound(0, 0), Stable(0, 0), Imported(1, 100),
                                 Rebound(1, 99), Stable(1, 99)});
}

TEST_CASE("no other event overtakes folded ones, and a long move is told in parts") {
  FoldedLog log;
  log.folder.Add(Rebound(0, 0), At({}));
  log.folder.Add(Rebound(1, 1), At({}));
  log.folder.Add(Rebound(2, 2, /*to=*/3), At({}));
  log.folder.Add(Rebound(3, 3), At({}));
  log.folder.Add(Rebound(4, 4), At(EventFolder::kLongest));
  log.folder.Tick(At(EventFolder::kLongest));
  log.folder.Add(Rebound(5, 5), At(EventFolder::kLongest));
  log.folder.Add(Halted(), At(EventFolder::kLongest));
  log.folder.Add(Halted(), At(EventFolder::kLongest));
  CHECK(log.heard == std::vector<Event>{Rebound(0, 0), Rebound(1, 1), Rebound(2, 2, 3),
                                        Rebound(3, 4), Rebound(5, 5), Halted(), Halted()});
}

TEST_CASE("one series beyond the limit ends the others") {
  FoldedLog log;
  for (uint8_t to = 1; to <= EventFolder::kMaxSeries; ++to)
    log.folder.Add(Rebound(0, 0, to), At({}));
  log.folder.Add(Rebound(1, 1, 1), At({}));
  CHECK(log.heard.size() == EventFolder::kMaxSeries);
  log.folder.Add(Rebound(0, 0, 200), At({}));
  log.folder.Add(Rebound(2, 2, 1), At({}));
  CHECK(log.heard.size() == EventFolder::kMaxSeries + 3);
}

}  // namespace
}  // namespace clusterkit
