// What the copies of a shard tell each other.
//
//   replica -> leader   Follow, once; then Confirm, for each message that it took
//   leader -> replica   Resume or Replace, once; then Records, and Slots while it copies
//
// And the leaders of two shards:
//
//   source -> target    Offer, until it is answered; then Parts of slots
//   target -> source    Has or Taken; and Confirm, when all copies of its shard have the parts

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_MESSAGE_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_MESSAGE_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"
#include "service/storage/record.h"
#include "service/storage/slot_digests.h"
#include "service/storage/term_history.h"

namespace clusterkit {

// The version of the replication stream. A replica names the highest and the lowest that it speaks
// in Follow, and the leader names the one that it has chosen in its answer.
inline constexpr uint64_t kStreamVersion = 2;

struct FollowMessage {
  NodeId node;
  std::vector<Position> ends;  // See ShardCopy::Ends().
  uint64_t copy = 0;           // See CopyId.
  Position committed = {};
  TermHistory history = {};  // Empty: the replica needs all slots.
  uint64_t recent_from = 0;
  SlotSet recent = {};   // The records after `recent_from` have changed these slots, and no others.
  SlotSet missing = {};  // An unfinished snapshot has not brought these.
  friend bool operator==(const FollowMessage&, const FollowMessage&) = default;
};
struct ConfirmMessage {
  uint64_t taken = 0;  // Messages, on this link.
  // The copy has everything up to `offset` that the leader of `term` has. Zero while it lacks a
  // part.
  uint64_t copy = 0;
  Epoch term;
  uint64_t offset = 0;
  uint64_t succeeded = 0;  // The last record that has failed at a leader, and not here.
  bool low_on_space = false;
  uint64_t time = 0;         // Of the sender's own wall clock. Zero: not told.
  bool held = false;         // A call of a state machine has just held the sender's process.
  bool copied_more = false;  // The sender could copy a slot that the leader could not.
  uint64_t probe = 0;  // Not zero: a number that the leader is to send back. See ReplicaReads.
  // With `time`: the age of the link at the sender, in microseconds. See RecordsMessage::echo.
  uint64_t stamp = 0;
  std::optional<SlotId> disputed = {};  // The slot in which the sender has differed from a leader.
  // The last SlotDigests::inquiry that the sender has answered on this link, and its answer: zero
  // if it agrees with the leader, or else a digest of its own data.
  uint64_t inquiry = 0, dissent = 0;
  friend bool operator==(const ConfirmMessage&, const ConfirmMessage&) = default;
};

// What the replica has is right up to `offset`, and goes on from there.
struct ResumeMessage {
  Epoch term;
  uint64_t offset = 0;
  uint64_t end = 0;  // Of the leader's log.
  friend bool operator==(const ResumeMessage&, const ResumeMessage&) = default;
};
// A snapshot begins. The replica is at `at` when `slots` have come; its other slots are so already.
struct ReplaceMessage {
  Epoch term;
  Position at;
  std::string ledger;        // See SlotLedger::Encode().
  TermHistory history = {};  // Of the leader. It ends at `at`.
  SlotSet slots = SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}});
  Loading loading = {};  // At `at`.
  friend bool operator==(const ReplaceMessage&, const ReplaceMessage&) = default;
};
// Each slot as it was at the last record that was sent before the slot's first part.
struct SlotsMessage {
  struct Part {
    SlotId slot;
    std::string data;
    bool last = true;          // Of this piece; see StateMachine::Copy().
    bool of_requests = false;  // See SlotPiece.
    friend bool operator==(const Part&, const Part&) = default;
  };
  std::vector<Part> parts;  // Ascending.
  // All slots below were sent. Those of which nothing was sent are empty.
  uint32_t complete = 0;
  friend bool operator==(const SlotsMessage&, const SlotsMessage&) = default;
};
struct RecordsMessage {
  Epoch term;         // Of the leader. That of a record may be lower.
  uint64_t safe = 0;  // No failover takes back the records up to here.
  EncodedRecords records;
  SlotDigests digests = {};  // After the last record that was sent. Mostly empty.
  uint64_t time = 0;         // As in ConfirmMessage.
  uint64_t probe = 0;  // Not zero: `safe` covers all that was acknowledged when this probe came.
  // The last ConfirmMessage::stamp that had come when `time` was read, which bounds the age of that
  // reading. Zero: none had. ConfirmMessage::taken does the same
  // for the other direction.
  uint64_t echo = 0;
  bool queue_moved = false;  // Since the last such message. See health::Overload.
  bool outvoted = false;     // Most copies agree with the leader about the slot in dispute.
  // With `digests` or `outvoted`: a digest of the numbers of the leader's copy and its replicas.
  uint64_t copies = 0;
};

// What does the target have of a slot that is to move, or was handed off?
struct OfferMessage {
  SlotId slot;
  uint64_t number = 0;  // Of the move.
  enum class Stage : uint8_t {
    kPlanned = 0,    // The source serves the slot.
    kHandedOff = 1,  // No failover can take that back.
    kComplete = 2,   // The target has it as it was at `at`, and that is all: it takes the slot.
    kEmpty = 3,      // It takes the slot, in which there is nothing.
  } stage = Stage::kPlanned;
  Position at = {};
  Watermarks marks = {};  // Of kEmpty, since no piece brings them.
  friend bool operator==(const OfferMessage&, const OfferMessage&) = default;
};
struct HasMessage {
  SlotId slot;
  uint64_t number = 0;  // Of the last move of this slot that the target took part in.
  // The target has the slot as it was then, by the move that was asked for. Zero: it does not.
  Position at = {};
  friend bool operator==(const HasMessage&, const HasMessage&) = default;
};
// The target owns the slot, or has owned it since that move.
struct TakenMessage {
  SlotId slot;
  uint64_t number = 0;
  friend bool operator==(const TakenMessage&, const TakenMessage&) = default;
};
struct PartsMessage {
  struct Part {
    SlotId slot;
    uint64_t number = 0;  // Of the move.
    // The first piece is 1, and an empty one follows the last. Zero: a change, after what the
    // target has as of `after`.
    uint64_t piece = 0;
    Position after = {};
    Position at = {};
    std::string data;
    RecordHeader header = {};
    friend bool operator==(const Part&, const Part&) = default;
  };
  std::vector<Part> parts;
  friend bool operator==(const PartsMessage&, const PartsMessage&) = default;
};

using CopyMessage =
    std::variant<FollowMessage, ConfirmMessage, ResumeMessage, ReplaceMessage, SlotsMessage,
                 RecordsMessage, OfferMessage, HasMessage, TakenMessage, PartsMessage>;

// Returns `before`, and behind it the message.
std::string EncodeCopyMessage(const CopyMessage& message, std::string before = {});
// InvalidArgument: malformed. FailedPrecondition: the sender speaks only other versions, and the
// message says who is to be upgraded.
// What a later version adds at the end of a message is skipped.
absl::StatusOr<CopyMessage> DecodeCopyMessage(std::string_view bytes);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_MESSAGE_H_
