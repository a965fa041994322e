// What a replica does with what its leader sends.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_RECEIVER_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_RECEIVER_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "service/replication/message.h"
#include "service/storage/shard_copy.h"
#include "service/time_slice.h"

namespace clusterkit {

// Each link to a leader has a receiver of its own. Thread-compatible.
class CopyReceiver {
 public:
  // `copy` outlives the receiver. `draw` numbers the new copy when a snapshot begins; see CopyId.
  CopyReceiver(ShardCopy* copy, std::function<uint64_t()> draw)
      : copy_(copy), draw_(std::move(draw)) {}

  // Returns the first message that the replica `node` sends on the link.
  FollowMessage Request(const NodeId& node) const;

  // Queues a message of `bytes`. Returns ResourceExhausted far beyond a leader's window.
  absl::Status Queue(CopyMessage message, size_t bytes);
  // Processes queued messages until the turn is over or the disk has to catch up. An error means
  // that the leader must not be followed, or that its messages do not fit this copy. The caller
  // then closes the link, and the next link begins with the data that the copy has. DataLoss from a
  // healthy state machine means that the leader lacks committed records, which this copy keeps.
  absl::Status Work(const TimeSlice& slice);
  bool HasWork() const;
  // Messages are queued, so the leader's silence may only mean that its window is full.
  bool behind() const { return !inbox_.empty(); }

  // The leader has resumed the log of this copy, or has begun a snapshot.
  bool begun() const { return begun_; }
  // Returns the confirmation to send after each processed message.
  ConfirmMessage Confirmation() const;
  // The last probe that the leader has answered, once the entries that it names are applied.
  uint64_t proven() const { return copy_->log().applied().offset >= probe_offset_ ? probe_ : 0; }

 private:
  struct Arrived {
    CopyMessage message = ConfirmMessage();
    size_t bytes = 0;
  };

  // Each overload does one step of the first queued message, and returns true after the last step.
  absl::StatusOr<bool> On(const ResumeMessage& resume);
  absl::StatusOr<bool> On(const ReplaceMessage& replace);
  absl::StatusOr<bool> On(SlotsMessage& slots);
  absl::StatusOr<bool> On(RecordsMessage& records);
  template <typename Other>
  absl::StatusOr<bool> On(const Other&) {
    return absl::InvalidArgumentError("that is for a leader, and this is a replica");
  }
  absl::Status AppendSome(std::string_view records);
  absl::Status Step();
  bool MustApply() const {
    return copy_->log().applied().offset < std::min(safe_, copy_->log().end().offset);
  }
  absl::Status Follow(Epoch term);

  ShardCopy* copy_;
  std::function<uint64_t()> draw_;
  bool begun_ = false;
  Epoch term_;
  uint64_t taken_ = 0;
  std::string part_;                  // The beginning of a piece whose end has not arrived.
  std::list<Arrived> inbox_, spare_;  // `spare_` keeps one list node for the next message.
  size_t inbox_bytes_ = 0;
  size_t done_ = 0;    // The parts or the bytes of the first message that are processed.
  uint64_t safe_ = 0;  // The commit index of the leader.
  uint64_t probe_ = 0, probe_offset_ = 0;

  // With this record the copy has all that it may have confirmed before a restart.
  std::optional<uint64_t> verified_at_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_RECEIVER_H_
