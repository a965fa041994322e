// By which copies of a shard see whether they have the same data.

#ifndef CLUSTERKIT_SERVICE_STORAGE_SLOT_DIGESTS_H_
#define CLUSTERKIT_SERVICE_STORAGE_SLOT_DIGESTS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/slot.h"
#include "service/storage/failed_calls.h"
#include "service/storage/machine_calls.h"

namespace clusterkit {

// Of the slots from `first` on. A leader tells its digests together with a record, and a replica
// compares when it has executed that one, and nothing later.
struct SlotDigests {
  SlotId first;
  std::vector<uint64_t> digests;
  // The next slot is long. Its digest, as of the same record, follows in a message of its own.
  bool more = false;
  uint64_t offset = 0;  // Of that record, if this is such a message.
  // Not zero: the leader asks all replicas about this one slot. See ConfirmMessage::inquiry.
  uint64_t inquiry = 0;
  bool Empty() const { return digests.empty() && !more; }
  friend bool operator==(const SlotDigests&, const SlotDigests&) = default;
};

// The digest of a slot, a little at a time. FNV-1a: the same on all machines, and good enough for
// what nobody has forged.
class SlotDigester {
 public:
  static constexpr uint64_t kUnknown = 0;

  explicit SlotDigester(MachineCalls::Pieces pieces) : pieces_(std::move(pieces)) {}

  // Goes on, and takes what that was from `bytes`. True: done.
  absl::StatusOr<bool> Work(size_t& bytes) {
    while (bytes > 0) {
      if (done_ == piece_.size()) {
        absl::StatusOr<std::string> next = pieces_.Next();
        // Each successor may fail on the same data.
        if (!next.ok() && FailedCalls::BlamesRequest(next.status())) {
          error_ = next.status();
          return digest_ = kUnknown, true;
        }
        if (!next.ok()) return next.status();
        if (next->empty()) return true;
        piece_ = *std::move(next);
        done_ = 0;
      }
      const size_t end = done_ + std::min(bytes, piece_.size() - done_);
      bytes -= end - done_;
      for (; done_ < end; ++done_) {
        digest_ = (digest_ ^ static_cast<unsigned char>(piece_[done_])) * 0x100000001b3;
      }
    }
    return false;
  }
  uint64_t digest() const { return digest_; }
  const absl::Status& error() const { return error_; }  // That has made the digest kUnknown.

 private:
  MachineCalls::Pieces pieces_;
  absl::Status error_;
  std::string piece_;
  size_t done_ = 0;
  uint64_t digest_ = 0xcbf29ce484222325;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_SLOT_DIGESTS_H_
