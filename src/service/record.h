// What the log of a shard consists of.

#ifndef CLUSTERKIT_SRC_SERVICE_RECORD_H_
#define CLUSTERKIT_SRC_SERVICE_RECORD_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "clusterkit/slot.h"
#include "clusterkit/types.h"

namespace clusterkit {

// Names a record, and with it all that came before. Only the winner of a term writes records of
// that term. So two copies that have a record of the same position have the same history up to it.
struct Position {
  Epoch term;
  uint64_t offset = 0;  // The first record of a shard has 1, and there are no gaps.
  friend auto operator<=>(const Position&, const Position&) = default;
};

struct Record {
  enum class Kind : uint8_t {
    kTerm = 0,     // The first of a term. It has data only after an unclean election.
    kChange = 1,   // For the state machine.
    kPlan = 2,     // Slots are to move, or to stay. This and the rest: see SlotLedger.
    kHandOff = 3,  // `slot` goes to another shard.
    kCopy = 4,     // A part of `slot`, which another shard is about to hand off to this one.
    kTake = 5,     // `slot` came from another shard.
    kDrop = 6,     // The data of `slot` is elsewhere.
    kKeep = 7,     // `slot` was handed off to a shard that is lost, and stays.
  };
  Position at;
  Kind kind = Kind::kTerm;
  SlotId slot;
  std::string data;
  friend bool operator==(const Record&, const Record&) = default;

  // What it costs to keep it.
  size_t Bytes() const { return data.size() + sizeof(Record); }
};
// The log and what is on its way to other nodes share records.
using RecordPtr = std::shared_ptr<const Record>;

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_RECORD_H_
