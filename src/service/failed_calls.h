// What a copy knows of calls that a state machine has failed.

#ifndef CLUSTERKIT_SRC_SERVICE_FAILED_CALLS_H_
#define CLUSTERKIT_SRC_SERVICE_FAILED_CALLS_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "clusterkit/time.h"

namespace clusterkit {

// A bad request differs from a bad copy in that the other copies fail it too. So a call that has
// failed at the leader goes into the log, marked, and each follower tries it at once. A follower
// that succeeds says so, and the leader's copy has then failed.
//
// Until a follower has confirmed a failed change, the leader's copy is in doubt: the copy may lack
// a record, so nothing may save a bookmark beyond that record.
//
// Thread-compatible.
class FailedCalls {
 public:
  // For a leader that has nobody to ask: whether the code speaks of the request.
  static bool BlamesRequest(const absl::Status& error);

  // --- As the leader -------------------------------------------------------------------------
  // The followers have lately failed a request with this code too, so they need not be awaited.
  bool IsUsual(const absl::Status& error, Instant now) const;
  void OnFailed(uint64_t offset, absl::Status error, bool doubts);
  // A follower has tried the records up to `offset`. Not OK: the error that this copy is to blame
  // for.
  absl::Status OnTried(uint64_t offset, uint64_t succeeded, Instant now);
  // The same if there is no follower.
  absl::Status OnAlone();
  void OnCommit(uint64_t offset);
  std::optional<uint64_t> doubt() const { return doubt_; }

  // --- As any copy ---------------------------------------------------------------------------
  void OnMarked(uint64_t offset, bool succeeded);
  uint64_t last_marked() const { return last_marked_; }
  uint64_t succeeded() const { return succeeded_; }

 private:
  std::deque<std::pair<uint64_t, absl::Status>> uncommitted_;  // By offset.
  std::optional<uint64_t> doubt_;
  uint64_t tried_ = 0;
  absl::StatusCode usual_ = absl::StatusCode::kOk;
  Instant usual_until_ = Instant::InfinitePast();
  uint64_t last_marked_ = 0, succeeded_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_FAILED_CALLS_H_
