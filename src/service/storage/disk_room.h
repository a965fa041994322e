// How much the copies of a process may still write before their disk is down to its reserve.

#ifndef CLUSTERKIT_SERVICE_STORAGE_DISK_ROOM_H_
#define CLUSTERKIT_SERVICE_STORAGE_DISK_ROOM_H_

#include <atomic>
#include <cstdint>

namespace clusterkit {

// A disk shows a change only after its sync, and is measured only once a tick. A burst could use up
// the reserve meanwhile, so each change counts from the moment at which it is made.
//
// Thread-safe, but Measure() must not run beside OnChange().
class DiskRoom {
 public:
  bool low() const { return unmeasured_ + reserve_ > free_; }

  void Measure(uint64_t free, uint64_t reserve) {
    free_ = free;
    reserve_ = reserve;
    unmeasured_ = unsynced_.load();
  }
  void OnChange(uint64_t bytes) {
    unsynced_ += bytes;
    unmeasured_ += bytes;
  }
  // These bytes of earlier changes are on the disk, or will never be.
  void OnSettled(uint64_t bytes) { unsynced_ -= bytes; }

 private:
  uint64_t free_ = UINT64_MAX, reserve_ = 0;
  std::atomic<uint64_t> unsynced_ = 0;
  std::atomic<uint64_t> unmeasured_ = 0;  // Of the changes that `free_` may not show.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_DISK_ROOM_H_
