// Counts the open guards of each slot, without a lock.
//
// A thread counts its guard first, and then looks whether the slot is closed. The loop closes a
// slot first, and then looks at the counts. All four steps are sequentially consistent, so either
// the thread sees the closed slot, or the loop sees the guard.
//
// A closed slot may be half-open: it admits a guard only beside another one. So it serves requests
// while a long job runs, and shuts when that job ends, even if the next job follows at once.

#ifndef CLUSTERKIT_GROUP_GUARD_COUNTS_H_
#define CLUSTERKIT_GROUP_GUARD_COUNTS_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "adapters/os/origin.h"
#include "clusterkit/event_loop.h"
#include "clusterkit/slot.h"
#include "group/lanes.h"
#include "group/loop_waker.h"
#include "group/token_table.h"

namespace clusterkit {

// What all lanes share. Threads only read it while no slot moves.
struct GuardGate {
  using Bits = std::array<std::atomic<uint64_t>, kSlotCount / 64>;

  explicit GuardGate(const EventLoop& event_loop) : loop(event_loop) {}

  static bool Has(const Bits& bits, SlotId slot) {
    return (bits[slot.value / 64] >> slot.value % 64 & 1) != 0;
  }
  bool IsShut(SlotId slot) const { return Has(closed, slot) && !Has(half_open, slot); }

  // The clock is read only for a slot that has a token, and a node ends its tokens when it is
  // destroyed. So this may outlive the loop.
  std::optional<uint64_t> TokenFor(SlotId slot) const;

  const os::Origin origin;
  const EventLoop& loop;
  std::atomic<int64_t (*)()> clock = nullptr;  // Null: that of `loop`.
  const std::shared_ptr<TokenTable> tokens = std::make_shared<TokenTable>();
  Bits closed = {}, half_open = {};
  LoopWaker waker;  // The last guard of a closed slot in its lane rings it.
};

// The guards that some threads have taken. Thread-safe. Each guard keeps its lane alive.
//
// A cell holds a round and a count. When a grant ends under its guards, their cell begins a new
// round, so that a guard which never ends delays one move only.
class GuardLane {
 public:
  explicit GuardLane(std::shared_ptr<GuardGate> gate) : gate_(std::move(gate)) {}

  // Returns the round in which the guard counts.
  uint32_t Enter(SlotId slot) { return RoundOf(cells_[slot.value]++); }
  const GuardGate& gate() const { return *gate_; }
  bool Counts(SlotId slot, uint32_t round) const { return RoundOf(cells_[slot.value]) == round; }
  void Leave(SlotId slot, uint32_t round);

  bool HasGuard(SlotId slot) const { return CountOf(cells_[slot.value]) > 0; }
  // One thread only.
  void Forget(SlotId slot);

 private:
  static uint32_t RoundOf(uint64_t cell) { return static_cast<uint32_t>(cell >> 32); }
  static uint32_t CountOf(uint64_t cell) { return static_cast<uint32_t>(cell); }

  const std::shared_ptr<GuardGate> gate_;
  std::array<std::atomic<uint64_t>, kSlotCount> cells_ = {};
};

// A lane takes 128 KiB, and is made when its first thread takes a guard.
class GuardCounts {
 public:
  explicit GuardCounts(const EventLoop& loop) : gate_(std::make_shared<GuardGate>(loop)) {}
  GuardCounts(const GuardCounts&) = delete;
  GuardCounts& operator=(const GuardCounts&) = delete;
  ~GuardCounts();

  // These are for any thread.
  GuardGate& gate() const { return *gate_; }
  bool HasGuard(SlotId slot) const;
  const std::shared_ptr<GuardLane>& OwnLane();
  LoopWaker& waker() { return gate_->waker; }

  // The rest is for the loop thread.
  // Refuses new guards for these slots.
  void Close(const SlotSet& slots);
  void SetHalfOpen(const SlotSet& slots);
  void Open(const SlotSet& slots);
  // Those of these slots that have an open guard.
  SlotSet Guarded(const SlotSet& slots) const;
  // The tokens of these slots are gone. Their open guards count no more, and a later grant of the
  // slots admits new guards.
  void Reset(const SlotSet& slots);

 private:
  using LanePointer = std::shared_ptr<GuardLane>;

  const std::shared_ptr<GuardGate> gate_;
  std::array<std::atomic<const LanePointer*>, kLanes> lanes_ = {};  // Owned. Null: not made yet.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_GUARD_COUNTS_H_
