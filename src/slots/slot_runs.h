// A set of slots that takes as little room as it has runs.

#ifndef CLUSTERKIT_SLOTS_SLOT_RUNS_H_
#define CLUSTERKIT_SLOTS_SLOT_RUNS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "clusterkit/slot.h"

namespace clusterkit {

// A SlotSet takes 2 KiB, and each node keeps the slots of each shard. Most shards have one run.
class SlotRuns {
 public:
  SlotRuns() = default;
  // NOLINTBEGIN(google-explicit-constructor)
  SlotRuns(const SlotSet& slots) {
    const std::vector<SlotRange> ranges = slots.Ranges();
    runs_.assign(ranges.begin(), ranges.end());
  }
  operator SlotSet() const {
    SlotSet slots;
    AddTo(slots);
    return slots;
  }
  // NOLINTEND(google-explicit-constructor)

  bool Empty() const { return runs_.empty(); }
  int Count() const {
    int count = 0;
    for (const SlotRange& run : runs_) count += run.last.value - run.first.value + 1;
    return count;
  }
  // Maximal runs, ascending.
  std::span<const SlotRange> Ranges() const { return {runs_.data(), runs_.size()}; }
  bool Contains(SlotId slot) const {
    const auto run = std::ranges::lower_bound(runs_, slot, {}, &SlotRange::last);
    return run != runs_.end() && run->first <= slot;
  }
  bool Intersects(const SlotSet& other) const {
    for (const SlotRange& run : runs_) {
      const size_t first = run.first.value / 64, last = run.last.value / 64;
      for (size_t word = first; word <= last; ++word) {
        uint64_t bits = other.words()[word];
        if (word == first) bits &= ~uint64_t{0} << run.first.value % 64;
        if (word == last) bits &= ~uint64_t{0} >> (63 - run.last.value % 64);
        if (bits != 0) return true;
      }
    }
    return false;
  }
  void AddTo(SlotSet& slots) const {
    for (const SlotRange& run : runs_) slots.Add(run);
  }

  void Add(SlotSet slots) {
    AddTo(slots);
    *this = slots;
  }
  void Remove(const SlotSet& slots) {
    if (!Intersects(slots)) return;
    SlotSet rest = *this;
    rest.Remove(slots);
    *this = rest;
  }
  // REQUIRES: `run` lies above all slots of this set.
  void Append(SlotRange run) {
    if (!runs_.empty() && runs_.back().last.value + 1 == run.first.value) {
      runs_.back().last = run.last;
    } else {
      runs_.push_back(run);
    }
  }

  friend bool operator==(const SlotRuns& a, const SlotRuns& b) { return a.runs_ == b.runs_; }
  friend bool operator==(const SlotRuns& a, const SlotSet& b) { return a == SlotRuns(b); }

 private:
  absl::InlinedVector<SlotRange, 4> runs_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SLOTS_SLOT_RUNS_H_
