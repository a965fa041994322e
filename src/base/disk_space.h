// How much of a disk a service leaves free. docs/service.md has the reasons.

#ifndef CLUSTERKIT_BASE_DISK_SPACE_H_
#define CLUSTERKIT_BASE_DISK_SPACE_H_

#include <algorithm>
#include <cstdint>

namespace clusterkit {

// With less, a node is low on space. A store needs this much to flush its memory and to delete.
inline uint64_t DiskReserve(uint64_t total) { return std::min(total / 3, uint64_t{512} << 20); }

// With less, an operator is warned, and the node gets only small copies.
inline uint64_t DiskMargin(uint64_t total) {
  return std::max(DiskReserve(total) * 3 / 2, std::min(total / 10, uint64_t{4} << 30));
}

// Zero only within the reserve.
inline uint64_t RoomForCopies(uint64_t free, uint64_t total) {
  const auto above = [free](uint64_t bytes) { return free - std::min(free, bytes); };
  const uint64_t margin = DiskMargin(total);
  return std::max(above(margin), std::min(above(DiskReserve(total)), margin / 64));
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_BASE_DISK_SPACE_H_
