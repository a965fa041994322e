// How the slots of a group form partitions.

#ifndef CLUSTERKIT_SLOTS_PARTITIONS_H_
#define CLUSTERKIT_SLOTS_PARTITIONS_H_

#include <algorithm>
#include <cstdint>

#include "clusterkit/slot.h"

namespace clusterkit {

// Partition p consists of the slot p and of the p-th part of the slots that are left. So the slot p
// is in partition p whatever the number of partitions. A member holds a partition only if it owns
// all its slots, and each slot has one owner. Hence no partition has two holders, and its tokens
// grow, even while members disagree on the number. No agreement on that number is needed.
//
// A set of partitions is a SlotSet of their numbers. All releases must keep this layout.
class Partitions {
 public:
  // Each partition has two runs of slots, and the metadata of a group has room for 8,192 runs.
  static constexpr int kMax = 4096;

  // REQUIRES: 0 to kMax. Zero makes each slot a partition.
  explicit Partitions(int stated = 0) : count_(stated == 0 ? kSlotCount : stated) {}
  int count() const { return count_; }
  int stated() const { return count_ == kSlotCount ? 0 : count_; }

  int Of(SlotId slot) const {
    if (count_ == kSlotCount || slot.value < count_) return slot.value;
    return ((slot.value - count_ + 1) * count_ - 1) / (kSlotCount - count_);
  }
  SlotSet SlotsOf(SlotSet partitions) const {
    if (stated() == 0) return partitions;
    for (const SlotRange& run : partitions.Ranges())
      partitions.Add(Range(PartBegin(run.first.value), PartBegin(run.last.value + 1) - 1));
    return partitions;
  }
  // The partitions that have any of these slots.
  SlotSet Touching(const SlotSet& slots) const {
    if (stated() == 0) return slots;
    SlotSet partitions;
    for (const auto& [first, last] : slots.Ranges()) {
      if (first.value < count_)
        partitions.Add(Range(first.value, std::min<int>(last.value, count_ - 1)));
      if (last.value >= count_) partitions.Add(Range(Of(std::max(first, Slot(count_))), Of(last)));
    }
    return partitions;
  }
  // The partitions that have no other slots than these.
  SlotSet Within(const SlotSet& slots) const {
    if (stated() == 0) return slots;
    SlotSet others = SlotSet::Of(Range(0, kSlotCount - 1));
    others.Remove(slots);
    SlotSet partitions = SlotSet::Of(Range(0, count_ - 1));
    partitions.Remove(Touching(others));
    return partitions;
  }

  friend bool operator==(const Partitions&, const Partitions&) = default;

 private:
  static SlotId Slot(int number) { return {static_cast<uint16_t>(number)}; }
  static SlotRange Range(int first, int last) { return {Slot(first), Slot(last)}; }
  int PartBegin(int partition) const { return count_ + partition * (kSlotCount - count_) / count_; }

  int count_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SLOTS_PARTITIONS_H_
