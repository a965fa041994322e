// What a replica does with what its leader sends.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_INTAKE_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_INTAKE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "service/copy/shard_copy.h"
#include "service/replication/message.h"
#include "service/turn.h"

namespace clusterkit {

// Of one link to a leader. Thread-compatible.
class CopyIntake {
 public:
  // `copy` outlives this. `draw`: a number for the copy that replaces what is here; see CopyId.
  CopyIntake(ShardCopy* copy, std::function<uint64_t()> draw)
      : copy_(copy), draw_(std::move(draw)) {}

  // What the replica `node` says first on the link.
  FollowMessage Request(const NodeId& node) const;

  // A message of `bytes` has arrived. ResourceExhausted: more wait than a leader sends ahead.
  absl::Status Queue(CopyMessage message, size_t bytes);
  // Carries out what has arrived, until the turn is over or the disk has to catch up.
  // An error: the leader is none to follow, or what it sends does not fit what is here. The link
  // is of no use any more. A new one begins with what this copy has then. DataLoss while the state
  // machine is healthy: the leader lacks committed records, and this copy keeps them.
  absl::Status Work(const Turn& turn);
  bool HasWork() const;
  // Messages wait here, so that the leader has good reason to send nothing.
  bool behind() const { return !inbox_.empty(); }

  // The leader has taken up or begun to replace what is here.
  bool begun() const { return begun_; }
  // To be sent after each message that was taken.
  ConfirmMessage Confirmation() const;
  // The last probe that the leader has answered, once the entries that it names are applied.
  uint64_t proven() const { return copy_->log().applied().offset >= probe_offset_ ? probe_ : 0; }

 private:
  struct Arrived {
    CopyMessage message = ConfirmMessage();
    size_t bytes = 0;
  };

  // Each does one step of the first message. True: that was its last step.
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
  std::string part_;                  // Of the next piece.
  std::list<Arrived> inbox_, spare_;  // One spare at most.
  size_t inbox_bytes_ = 0;
  size_t done_ = 0;    // Parts of the first message, or bytes of its records.
  uint64_t safe_ = 0;  // The commit index of the leader.
  uint64_t probe_ = 0, probe_offset_ = 0;

  // With this record the copy has all that it may have confirmed before a restart.
  std::optional<uint64_t> verified_at_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_INTAKE_H_
