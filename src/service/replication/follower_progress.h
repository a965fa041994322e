// How far one replica has come, as its primary knows it.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_FOLLOWER_PROGRESS_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_FOLLOWER_PROGRESS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "base/check.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "service/replication/message.h"
#include "service/storage/shard_copy.h"

namespace clusterkit {

// The messages that a replica has not confirmed yet, the oldest first. Thread-compatible.
class Inflights {
 public:
  struct Message {
    size_t bytes = 0;  // Roughly.
    bool of_snapshot = false;
    uint64_t round = 0;
    Instant at;  // The message was sent then, or up to a tick later.
  };

  void Add(const Message& message) {
    messages_.push_back(message);
    bytes_ += message.bytes;
    of_snapshot_ += message.of_snapshot ? 1 : 0;
  }
  Message TakeOldest() {
    CLUSTERKIT_CHECK(!empty());
    const Message message = messages_.front();
    messages_.pop_front();
    ++taken_;
    bytes_ -= message.bytes;
    of_snapshot_ -= message.of_snapshot ? 1 : 0;
    return message;
  }

  bool empty() const { return messages_.empty(); }
  size_t bytes() const { return bytes_; }
  size_t of_snapshot() const { return of_snapshot_; }
  size_t of_log() const { return messages_.size() - of_snapshot_; }
  // These two count all messages of the link.
  uint64_t taken() const { return taken_; }
  uint64_t sent() const { return taken_ + messages_.size(); }

 private:
  std::deque<Message> messages_;
  uint64_t taken_ = 0;
  size_t bytes_ = 0, of_snapshot_ = 0;
};

// Lasts as long as the replica's link. New log entries are sent in each state.
struct FollowerProgress {
  // A link begins in either of the first two states.
  enum class State : uint8_t {
    kSnapshot,     // Slots of a snapshot are still to be sent.
    kUnconfirmed,  // No slot is left to send, but the replica vouches for no offset yet.
    kReplicate,    // The replica has synced the log up to `confirmed.offset`.
  };
  // A slot of which a part was sent.
  struct OpenSlot {
    SlotPieces pieces;
    SlotPiece piece = {};  // The piece that is being sent.
    size_t piece_sent = 0;
    size_t deferred_bytes = 0;  // Of the slot's entries, which the replica holds back meanwhile.
  };
  struct Snapshot {
    SlotSet missing;    // The slots that are not sent in full.
    uint32_t slot = 0;  // The first of them.
    std::optional<OpenSlot> open = {};
    double debt = 0;  // Bytes that were sent ahead of the rate limit.
  };
  // The replica's request for proof that its data is young.
  struct Probe {
    uint64_t number = 0;  // Zero: there is none.
    uint64_t round = 0;   // The answer waits for this round,
    uint64_t offset = 0;  // and for the commit of this entry.
  };

  State state() const {
    if (snapshot) return State::kSnapshot;
    return confirmed.offset == 0 ? State::kUnconfirmed : State::kReplicate;
  }
  bool amid_slot() const { return snapshot && snapshot->open; }
  size_t deferred_bytes() const { return amid_slot() ? snapshot->open->deferred_bytes : 0; }
  // The slots below this number need no further snapshot.
  uint32_t slots_sent() const { return snapshot ? snapshot->slot : kSlotCount; }

  // CopySender hangs up on a replica whose confirmation would break one of these.
  void CheckInvariants(uint64_t log_end, uint64_t round) const {
    CLUSTERKIT_CHECK(confirmed.offset < next && next <= log_end + 1 && skipped <= log_end);
    CLUSTERKIT_CHECK(confirmed.taken <= inflights.taken());
    CLUSTERKIT_CHECK(round_taken <= round_sent && round_sent <= round);
    CLUSTERKIT_CHECK(!snapshot ||
                     snapshot->missing.Contains(SlotId{static_cast<uint16_t>(snapshot->slot)}));
  }

  NodeId node;
  Instant began;

  // What was sent.
  uint64_t next = 1;        // The offset that is sent next.
  uint64_t first_sync = 0;  // The first offset that takes a sync on this link.
  uint64_t skipped = 0;     // Up to here a snapshot may have stood for the entries.
  uint64_t round_sent = 0;
  Inflights inflights;
  std::optional<Snapshot> snapshot;
  // The slot whose many deferred entries the replica applies, until it takes this message.
  std::optional<std::pair<SlotId, uint64_t>> draining;
  // For the next RecordsMessage.
  uint64_t time_due = 0, echo_due = 0, probe_due = 0;
  bool queue_due = false;

  // What the replica has said.
  ConfirmMessage confirmed;
  Instant heard;
  Instant advanced;  // When the link began, or its snapshot last came further.
  uint64_t round_taken = 0;
  Instant taken_sent_at;  // When the last message that the replica has taken was sent.
  uint64_t stamp = 0;     // The replica's last ConfirmMessage::stamp.
  Probe probe;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_FOLLOWER_PROGRESS_H_
