// Names a call of a state machine in one word, which is the same in each process.

#ifndef CLUSTERKIT_SERVICE_STORAGE_CALL_NAME_H_
#define CLUSTERKIT_SERVICE_STORAGE_CALL_NAME_H_

#include <compare>
#include <cstdint>
#include <functional>
#include <string_view>

#include "clusterkit/slot.h"

namespace clusterkit {

// From the lowest bit up, the word has 14 bits for the slot, 3 for the kind, one that marks a
// replay, and 45 of the request's hash. Programs with different standard libraries may differ in
// the hash, and then only count their crashes apart.
struct CallName {
  enum class Kind : uint8_t { kApply = 1, kRead, kWake, kNextWake, kCopy, kRestore };
  static constexpr uint64_t kReplay = uint64_t{1} << 17;

  static CallName Of(Kind kind, SlotId slot, std::string_view request = {}) {
    const uint64_t hash = request.empty() ? 0 : std::hash<std::string_view>()(request);
    return {hash << 19 >> 1 | static_cast<uint64_t>(kind) << 14 | slot.value};
  }
  // The same call, made for an entry that a leader has written before.
  CallName Replayed() const { return {word | kReplay}; }
  CallName Original() const { return {word & ~kReplay}; }

  SlotId slot() const { return {static_cast<uint16_t>(word % kSlotCount)}; }
  Kind kind() const { return static_cast<Kind>(word >> 14 & 7); }
  bool replayed() const { return (word & kReplay) != 0; }
  bool valid() const { return kind() >= Kind::kApply && kind() <= Kind::kRestore; }
  // A copy that left any other call out would differ from its leader.
  bool refusable() const { return !replayed() && kind() <= Kind::kNextWake; }
  friend auto operator<=>(const CallName&, const CallName&) = default;

  uint64_t word = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_CALL_NAME_H_
