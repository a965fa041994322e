// Spreads threads over copies of a structure, so that they do not write to the same memory.

#ifndef CLUSTERKIT_GROUP_LANES_H_
#define CLUSTERKIT_GROUP_LANES_H_

#include <atomic>
#include <cstddef>

namespace clusterkit {

inline constexpr size_t kLanes = 16;
inline constexpr size_t kCacheLineBytes = 64;

// Below kLanes. Threads get their lanes in turn, and share them when there are more threads.
inline size_t LaneOfThisThread() {
  static std::atomic<size_t> threads = 0;
  thread_local const size_t kLane = threads++ % kLanes;
  return kLane;
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_LANES_H_
