// Whether a follower's data equals the leader's, found a few slots at a time.

#ifndef CLUSTERKIT_SERVICE_STORAGE_COPY_COMPARISON_H_
#define CLUSTERKIT_SERVICE_STORAGE_COPY_COMPARISON_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "service/storage/copy_log.h"
#include "service/storage/copy_machine.h"
#include "service/storage/slot_digests.h"
#include "service/storage/snapshot_install.h"

namespace clusterkit {

// Thread-compatible.
class CopyComparison {
 public:
  // All arguments outlive this.
  CopyComparison(const CopyLog& log, const SnapshotInstall& snapshot, CopyMachine& machine)
      : log_(log), snapshot_(snapshot), machine_(machine) {}

  // At the leader, of a few slots from `first` on: fewer if they are large, and one for an inquiry.
  SlotDigests Digests(SlotId first, uint64_t inquiry = 0);
  // Goes on with a slot that is too long to be looked at in one go. For a leader: the digest, when
  // it is known.
  std::optional<SlotDigests> GoOn();
  bool under_way() const { return long_ && !long_->done; }

  // The leader has these at the end of the log here. They are compared as soon as this copy has
  // applied that much. Ignored while others wait for that.
  void Compare(SlotDigests theirs);
  // A slot that was found to be other than the leader's, and after which entry. Once.
  struct Difference {
    SlotId slot;
    uint64_t offset = 0;
  };
  std::optional<Difference> TakeDifference() { return std::exchange(difference_, std::nullopt); }
  // The inquiry whose slot has been compared. Once.
  struct Answer {
    uint64_t inquiry = 0;
    SlotId slot;
    uint64_t dissent = 0;  // See ConfirmMessage.
  };
  std::optional<Answer> TakeAnswer() { return std::exchange(answer_, std::nullopt); }
  // At a follower, once: this copy could copy a slot that the leader could not.
  bool TakeCopiedMore() { return std::exchange(copied_more_, false); }
  // At the leader: why it last could not.
  const absl::Status& last_error() const { return last_error_; }
  // The next leader is to replace this copy. Until it begins the data is good for an emergency.
  void Distrust() { distrusted_ = true; }
  bool distrusted() const { return distrusted_; }

 private:
  friend class ShardCopy;

  // A slot that both ends look at for longer.
  struct LongSlot {
    SlotId slot;
    uint64_t offset = 0;
    SlotDigester digester;
    bool done = false;
    std::optional<uint64_t> theirs;
    uint64_t inquiry = 0;
  };

  // The entry after which CompareNow() is owed.
  std::optional<uint64_t> due() const {
    return theirs_.Empty() ? std::nullopt : std::optional(compare_at_);
  }
  void CompareNow();
  void CompareLong();
  void Judge(const SlotDigester& own, uint64_t leaders, Difference place, uint64_t inquiry,
             bool whole = true);
  void Stop();
  // The data here is what counts from now on.
  void Trust() {
    Stop();
    distrusted_ = false;
  }

  const CopyLog& log_;
  const SnapshotInstall& snapshot_;
  CopyMachine& machine_;
  SlotDigests theirs_;  // At `compare_at_`. Empty: there is nothing to compare.
  uint64_t compare_at_ = 0;
  std::optional<LongSlot> long_;
  std::optional<Difference> difference_;
  std::optional<Answer> answer_;
  absl::Status last_error_;
  bool copied_more_ = false;
  bool distrusted_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_COPY_COMPARISON_H_
