// The time that a leader gives to its log entries.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_ENTRY_CLOCK_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_ENTRY_CLOCK_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "service/replication/leader_notices.h"

namespace clusterkit {

// Thread-compatible.
class EntryClock {
 public:
  // All arguments outlive this.
  EntryClock(const ServiceContext& context, const ShardCopy& copy, LeaderNotices& notices)
      : context_(context), copy_(copy), notices_(notices) {}

  // Of the next entry, in microseconds. Zero: entries have no time.
  uint64_t Time(const ShardAssignment& assigned, Instant now);
  // Whether entries have to wait for the clock of a peer.
  bool AwaitsClocks(const ShardAssignment& assigned) const;

 private:
  const ServiceContext& context_;
  const ShardCopy& copy_;
  LeaderNotices& notices_;
  // A mark of time that is ahead of the clock, and when this leader found it so.
  std::optional<std::pair<absl::Time, Instant>> ahead_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_ENTRY_CLOCK_H_
