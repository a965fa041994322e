#include "bare_node/own_copy.h"

#include <algorithm>

namespace clusterkit {

void OwnCopy::OnSleep(Instant since, Instant until) {
  if (!HasJustWoken(since)) slept_at_ = since;
  woke_at_ = until;
}

bool OwnCopy::OnReport(const ReplicationStatus& status, const std::optional<NodeId>& primary,
                       Instant now) {
  const bool linked_before = Replicates(primary);
  const bool progressed = status.progress != status_.progress;
  status_ = status;
  reported_ = true;
  const bool linked = Replicates(primary);
  const bool broke = linked_before && !linked;
  // Also when the host finds more in its buffers after the break.
  const bool late = !linked && told_final_ && progressed;
  if (linked || late) told_final_ = false;
  // Whatever else a host says of its last byte may be about a former primary.
  if (linked || broke) {
    // Right after a sleep, the bytes and the report itself may have waited since that sleep began.
    const Instant after_sleep = std::max(current_at_, slept_at_ - status.since_last_io);
    current_at_ = HasJustWoken(now) ? after_sleep : now - status.since_last_io;
  }
  // The next link is made after the sleep: nothing old waits in its buffers.
  if (broke) woke_at_ = Instant::InfinitePast();
  return broke || late;
}

void OwnCopy::OnNewRole(bool data_kept) {
  // Until the link to the new primary is up nobody knows what this copy lacks.
  status_.linked_to.reset();
  if (!data_kept) status_.progress = Progress{};
  told_final_ = false;
  current_at_ = Instant::InfinitePast();
}

bool OwnCopy::OnTelling(bool final) {
  if (final && told_final_) return false;
  told_final_ = final;
  return true;
}

}  // namespace clusterkit
