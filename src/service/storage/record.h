// What the log of a shard consists of.

#ifndef CLUSTERKIT_SERVICE_STORAGE_RECORD_H_
#define CLUSTERKIT_SERVICE_STORAGE_RECORD_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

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

// The answer to a write with a RequestKey is forgotten at once if it is longer.
inline constexpr size_t kMostRememberedBytes = size_t{4} << 20;

// A RequestId. All times in the data plane are microseconds since the Unix epoch.
struct RequestKey {
  uint64_t client = 0;  // Zero: the write has no id.
  uint64_t number = 0, answered_below = 0, since = 0;
  friend bool operator==(const RequestKey&, const RequestKey&) = default;
};

struct RecordHeader {
  enum class Form : uint8_t {
    kPlain = 0,
    kTimed = 1,     // A change with its time, and perhaps with its id.
    kWake = 2,      // A change for StateMachine::Wake().
    kRequests = 3,  // A piece of RequestTable, and not of the state machine.
    kMarks = 4,     // Of the first record of a shard: `time`, and a horizon in `request.since`.
    kQuery = 5,     // For StateMachine::Read(). Always `failed`.
  } form = Form::kPlain;
  uint64_t time = 0;  // Of kTimed, kWake and kQuery.
  RequestKey request = {};
  // The leader's state machine has failed this change, and each follower is to try it at once.
  bool failed = false;
  friend bool operator==(const RecordHeader&, const RecordHeader&) = default;
};

// Times that a slot takes along to another copy or shard. Neither of them ever falls.
struct Watermarks {
  uint64_t time = 0;     // No record of the slot is later.
  uint64_t horizon = 0;  // Writes with this RequestKey::since or an earlier one may be forgotten.
  friend bool operator==(const Watermarks&, const Watermarks&) = default;
};

// How far a shard has come with ServiceOptions::initial_data.
struct Loading {
  uint64_t backup = 0;  // InitialData::id. Zero: nothing is to be loaded.
  SlotId next;          // The slots below are complete.
  friend bool operator==(const Loading&, const Loading&) = default;
};

// What the first record of a shard says, so that no copy is without it.
struct ShardOrigin {
  uint64_t backup = 0;    // InitialData::id, if the shard is to load that.
  Watermarks marks = {};  // Of the slots that come from other shards before there is a log.
};

struct RecordView;

struct Record {
  enum class Kind : uint8_t {
    kTerm = 0,     // The first of a term. It has data only after an unclean election.
    kChange = 1,   // For the state machine.
    kPlan = 2,     // Slots are to move, or to stay. This and the rest: see SlotLedger.
    kHandOff = 3,  // `slot` goes to another shard.
    kCopy = 4,     // A part of `slot`, which another shard is about to hand off to this one.
    kTake = 5,     // `slot` came from another shard.
    kDrop = 6,     // The data of `slot` is elsewhere.
    kKeep = 7,     // `slot` was handed off, and stays after all.
    // The first record of a shard that has initial data, instead of kTerm. It names the backup.
    kLoadBegins = 8,
    kLoadSlot = 9,   // The first piece of `slot`.
    kLoadMore = 10,  // A further one.
    kLoadEnds = 11,
  };
  Position at;
  Kind kind = Kind::kTerm;
  SlotId slot;
  std::string data;
  RecordHeader header = {};
  friend bool operator==(const Record&, const Record&) = default;

  // What it costs to keep it.
  size_t Bytes() const { return data.size() + sizeof(Record); }
  RecordView view() const;
};

// A record whose data belongs to somebody else, such as the log or a message.
struct RecordView {
  Position at;
  Record::Kind kind = Record::Kind::kTerm;
  SlotId slot;
  std::string_view data;
  RecordHeader header = {};

  size_t Bytes() const { return data.size() + sizeof(Record); }
  Record Copy() const { return {at, kind, slot, std::string(data), header}; }
};

inline RecordView Record::view() const { return {at, kind, slot, data, header}; }

// Records in a row, as BytesWriter::WholeRecord writes them. They keep this form from the leader's
// log to that of a replica, so no record needs memory of its own.
struct EncodedRecords {
  size_t count = 0;
  std::string_view bytes;
  std::shared_ptr<const void> owner;  // Of the bytes.

  static EncodedRecords Of(size_t count, std::string bytes) {
    const auto owner = std::make_shared<const std::string>(std::move(bytes));
    return {count, *owner, owner};
  }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_RECORD_H_
