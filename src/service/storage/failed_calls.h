// What a copy knows of calls that a state machine has failed.

#ifndef CLUSTERKIT_SERVICE_STORAGE_FAILED_CALLS_H_
#define CLUSTERKIT_SERVICE_STORAGE_FAILED_CALLS_H_

#include <array>
#include <cstdint>

#include "absl/status/status.h"
#include "clusterkit/slot.h"
#include "clusterkit/time.h"

namespace clusterkit {

// A bad request differs from a bad copy in that the other copies fail it too. So a call that has
// failed at the leader goes into the log, marked, and each follower tries it at once. A follower
// that succeeds says so, and the leader's copy has then failed.
//
// Copies with the same log may thus differ in the slot of a marked change. The leader that has
// failed the change is in doubt, and so is a follower that has executed it. A doubt ends when the
// copy commits that entry as a leader. Otherwise the copy takes those slots anew from a leader.
//
// A copy that has failed the change too, or has got the slot by a snapshot, is in no doubt and may
// still differ from the next leader. So a new leader that has executed the change makes all other
// copies take those slots anew; see CopyLog::SkipEntry().
//
// Thread-compatible.
class FailedCalls {
 public:
  // Whether the code speaks of the request, and not of the copy that has failed it.
  static bool BlamesRequest(const absl::Status& error);

  bool doubts() const { return doubted_to_ > 0; }
  const SlotSet& doubted() const { return doubted_; }
  // The entry at `offset`, or an earlier one, may have left this slot unlike that of other copies.
  void Doubt(SlotId slot, uint64_t offset);
  // The same for a marked change that this copy has executed, or may have before a restart.
  void OnExecuted(SlotId slot, uint64_t offset);
  bool executed() const { return executed_; }  // Since this copy last began a term.
  uint64_t last_marked() const { return last_marked_; }
  void OnMarked(uint64_t offset) { last_marked_ = offset; }

  // --- As the leader -------------------------------------------------------------------------
  void OnTermBegun() { executed_ = false; }
  // Whether a query has gone to the followers with this code within a second. If not, one does now.
  // Always false unless BlamesRequest(error), or a bad query could hide a failing disk.
  bool IsUsual(const absl::Status& error, Instant now);
  void OnFailed(uint64_t offset, absl::Status error);
  // The error that this copy is to blame for, if a follower has succeeded with that entry.
  absl::Status Judge(uint64_t succeeded) const;
  // The same if there is no follower.
  const absl::Status& JudgeAlone() const { return suspicious_; }
  // Whether the entries up to `skipped`, which no follower may have tried, can hold an uncommitted
  // call whose error does not blame the request.
  bool HasUntried(uint64_t skipped) const;
  void OnCommit(uint64_t offset);

  // --- As a follower -------------------------------------------------------------------------
  void OnSucceeded() { succeeded_ = last_marked_; }
  uint64_t succeeded() const { return succeeded_; }

 private:
  SlotSet doubted_;
  bool executed_ = false;
  uint64_t doubted_to_ = 0, last_marked_ = 0, succeeded_ = 0;
  // The calls that have failed here and are not committed lie after the first, up to the second.
  uint64_t failed_after_ = 0, failed_to_ = 0;
  absl::Status error_, suspicious_;
  std::array<Instant, 17> usual_until_ = {};  // By status code.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_FAILED_CALLS_H_
