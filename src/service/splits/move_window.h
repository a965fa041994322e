// How many slots leave a shard at a time.

#ifndef CLUSTERKIT_SERVICE_SPLITS_MOVE_WINDOW_H_
#define CLUSTERKIT_SERVICE_SPLITS_MOVE_WINDOW_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "clusterkit/time.h"

namespace clusterkit {

// Each batch of slots costs a few syncs, two commits of the metadata and a few events, however
// small it is. So small slots go in large batches. Large or busy slots flow through a narrow
// window, because clients wait for what was handed off. Only a copy shows how large a slot is, so
// the last ones stand for the next.
//
// Thread-compatible.
class MoveWindow {
 public:
  // Slots that are copied at a time, beside those that were handed off.
  static constexpr size_t kNarrow = 64;
  // Small slots that are under way at a time. A target holds 1,000 arrivals: those of two sources.
  static constexpr size_t kWide = 496;
  // Of the slots that were handed off to one shard, and that nobody serves.
  static constexpr size_t kMostWeight = kWide;
  // A slot is heavy if it is large or busy, or if that is not known.
  static constexpr size_t kMostHeavy = 16;
  static constexpr size_t kHeavy = kMostWeight / kMostHeavy;

  // Of a slot with so much data, and so many changes since its copy began.
  static size_t Weight(uint64_t bytes, uint64_t changes) {
    constexpr uint64_t kUnitBytes = 2048;
    return static_cast<size_t>(std::min<uint64_t>(1 + bytes / kUnitBytes + changes, kHeavy));
  }

  void OnCopied(uint64_t bytes) {
    constexpr uint64_t kSmallBytes = 16 << 10;
    constexpr size_t kGrowth = 8;
    size_ = std::clamp(bytes < kSmallBytes ? size_ + kGrowth : size_ / 2, kNarrow, kWide);
  }
  void Narrow() { size_ = kNarrow; }

  // How many more slots may begin to leave. `handed_off` counts those whose target lives.
  size_t Room(size_t copied, size_t handed_off) const {
    if (!wide()) return kNarrow - std::min(copied, kNarrow);
    // A batch begins when the last one is nearly over, so that batches do not crumble.
    return copied + handed_off > kNarrow ? 0 : size_ - copied - handed_off;
  }
  void OnBegun(Instant now) { begun_ = now; }
  // Whether slots wait for the others of their batch. They are served meanwhile.
  bool Gathers(Instant now) const { return wide() && now - begun_ < absl::Milliseconds(100); }

 private:
  bool wide() const { return size_ >= 2 * kNarrow; }

  size_t size_ = kNarrow;
  Instant begun_ = Instant::InfinitePast();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SPLITS_MOVE_WINDOW_H_
