#include "service/hosted/leadership_transfer.h"

#include <algorithm>

#include "engine/health/thresholds.h"

namespace clusterkit {

void LeadershipTransfer::Advance(const Situation& situation) {
  const record::Row& row = situation.row;
  const ReplicationStatus& status = situation.status;
  if (!attempt_ && (!situation.may_begin || row.successor.IsZero())) return;
  const Instant deadline = situation.now + 2 * health::HostedCopyTimeout(options_);
  if (!attempt_) attempt_ = {row.successor, deadline};
  Attempt& attempt = *attempt_;
  if (row.successor != attempt.to && !attempt.consent) return attempt_.reset();
  const auto follows = [&](const ConfirmedCopy& told) {
    return told.copy.node == attempt.to && told.term == row.term;
  };
  if (attempt.pause == 0) {
    // A successor that has restarted may never link again, and no write need wait to find that out.
    attempt.failed = situation.now >= attempt.until;
    if (attempt.failed || std::ranges::none_of(status.confirmed, follows)) return;
    attempt.until = deadline;
    attempt.pause = ++pauses_;
    return;
  }
  // The pause begins when the host has released its grants, which has a time limit of its own.
  const bool paused = status.obeys_pause == attempt.pause;
  if (!paused) attempt.until = deadline;
  const bool silent = !options_.copy_timeout && situation.successor_silent;
  if (row.successor != attempt.to || situation.now >= attempt.until || silent)
    attempt.failed = true;
  if (attempt.failed || !paused || status.safe_write_waits) return;
  for (const ConfirmedCopy& told : status.confirmed) {
    if (follows(told) && told.offset == status.progress.offset)
      attempt.consent = {record::ElectRequest::Cause::kHandOver, told.copy.node, 0,
                         told.copy.number, row.term};
  }
}

}  // namespace clusterkit
