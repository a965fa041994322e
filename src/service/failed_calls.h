// What a copy knows of calls that a state machine has failed.

#ifndef CLUSTERKIT_SRC_SERVICE_FAILED_CALLS_H_
#define CLUSTERKIT_SRC_SERVICE_FAILED_CALLS_H_

#include <array>
#include <cstdint>

#include "absl/status/status.h"
#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "service/record.h"

namespace clusterkit {

// A bad request differs from a bad copy in that the other copies fail it too. So a call that has
// failed at the leader goes into the log, marked, and each follower tries it at once. A follower
// that succeeds says so, and the leader's copy has then failed.
//
// Copies with the same log may thus differ in the slot of a marked change. A copy is in doubt until
// a commit shows that it agrees with the others. If no commit can, the copy takes those slots anew.
//
// Thread-compatible.
class FailedCalls {
 public:
  // Bookmarks keep these numbers.
  enum class Doubt : uint8_t { kNone = 0, kFailedHere = 1, kSucceededHere = 2 };

  // For a leader that has nobody to ask: whether the code speaks of the request.
  static bool BlamesRequest(const absl::Status& error);

  Doubt doubt() const { return doubt_; }
  uint64_t last_marked() const { return last_marked_.offset; }
  void OnMarked(const Position& at) { last_marked_ = at; }
  // `recent`: the slots that have changed between the two offsets.
  void OnRestart(Doubt doubt, const SlotSet& recent, uint64_t committed, uint64_t applied);
  // `term`: of the leader, which may be this copy's.
  void OnCommit(uint64_t offset, Epoch term);

  // --- As the leader -------------------------------------------------------------------------
  void OnLead();
  // Whether a query has gone to the followers with this code within a second. If not, one does now.
  bool IsUsual(const absl::Status& error, Instant now);
  void OnFailed(uint64_t offset, absl::Status error);
  void OnFailedChange(SlotId slot);
  // The error that this copy is to blame for, if a follower has succeeded with that record.
  absl::Status Judge(uint64_t succeeded) const;
  // The same if there is no follower.
  const absl::Status& JudgeAlone() const { return suspicious_; }

  // --- As a follower -------------------------------------------------------------------------
  void OnFollow() { differs_ = differs_ || doubt_ == Doubt::kFailedHere; }
  // With the last marked record, which came from the leader of `term`.
  void OnSucceeded(SlotId slot, bool changes, Epoch term, bool whole);
  uint64_t succeeded() const { return succeeded_; }
  // A leader that has failed a change writes records that do not fit a copy which has executed it.
  // That leader gives up, or commits without this copy. `term`, `committed`: of the sender.
  bool Takes(const Position& next, Epoch term, uint64_t committed);
  // Whether the slots in doubt must come from the leader.
  bool differs() const { return differs_; }
  const SlotSet& doubted() const { return doubted_; }

 private:
  void EndDoubt();

  Doubt doubt_ = Doubt::kNone;
  bool differs_ = false;
  SlotSet doubted_;
  Position last_marked_;
  // The calls that have failed here and are not committed lie after the first, up to the second.
  uint64_t failed_after_ = 0, failed_to_ = 0;
  absl::Status error_, suspicious_;
  std::array<Instant, 17> usual_until_ = {};  // By status code.
  uint64_t succeeded_ = 0;
  Position applied_;  // The last marked change that has succeeded.
  Epoch succeeded_in_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_FAILED_CALLS_H_
