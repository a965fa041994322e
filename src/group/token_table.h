// The tokens that a process holds, for any thread to read without a lock.

#ifndef CLUSTERKIT_GROUP_TOKEN_TABLE_H_
#define CLUSTERKIT_GROUP_TOKEN_TABLE_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "clusterkit/slot.h"
#include "clusterkit/time.h"

namespace clusterkit {

// One thread sets tokens, and any may clear them. Each token rests on the lease of a holder: a
// member, or the leader of a shard.
class TokenTable {
 public:
  using Holder = uint16_t;
  static constexpr size_t kHolders = 4096;

  // `now` is called after the token was read, so a pause of the process cannot hide a lapse.
  template <typename Clock>  // Returns an Instant, or its nanoseconds.
  std::optional<uint64_t> Find(SlotId slot, const Clock& now) const {
    if (slot.value >= kSlotCount) return std::nullopt;
    const uint64_t token = tokens_[slot.value].load();
    if (token == 0) return std::nullopt;
    const int64_t until = until_ns_[holders_[slot.value].load()].load();
    if (Nanos(now()) >= until || tokens_[slot.value].load() != token) return std::nullopt;
    return token;
  }
  // Whatever the lease says. Zero: there is none.
  uint64_t TokenOf(SlotId slot) const { return tokens_[slot.value]; }
  // How many slots were ever given a token. Only for the thread that sets them.
  uint64_t slots_set() const { return slots_set_; }

  void SetLease(Holder holder, Instant until) { until_ns_[holder] = Nanos(until); }
  void Set(const SlotSet& slots, Holder holder, uint64_t token) {
    slots_set_ += static_cast<uint64_t>(slots.Count());
    slots.ForEach([&](SlotId slot) {
      tokens_[slot.value] = 0;  // No reader may pair an earlier token with this holder's lease.
      holders_[slot.value] = holder;
      tokens_[slot.value] = token;
    });
  }
  // Leaves the slots alone that another holder has taken meanwhile.
  void Clear(const SlotSet& slots, Holder holder) {
    slots.ForEach([&](SlotId slot) {
      if (holders_[slot.value] == holder) tokens_[slot.value] = 0;
    });
  }
  // Leaves the slots alone that have another token by now.
  void ClearToken(const SlotSet& slots, uint64_t token) {
    slots.ForEach([&](SlotId slot) {
      uint64_t expected = token;
      tokens_[slot.value].compare_exchange_strong(expected, 0);
    });
  }

 private:
  static int64_t Nanos(Instant time) { return absl::ToInt64Nanoseconds(time.since_origin); }
  static int64_t Nanos(int64_t nanos) { return nanos; }

  std::array<std::atomic<uint64_t>, kSlotCount> tokens_ = {};
  std::array<std::atomic<Holder>, kSlotCount> holders_ = {};
  std::array<std::atomic<int64_t>, kHolders> until_ns_ = {};
  uint64_t slots_set_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_TOKEN_TABLE_H_
