// What a leader has to tell the program, kept until a tick.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_LEADER_NOTICES_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_LEADER_NOTICES_H_

#include <cstdint>
#include <utility>

#include "absl/status/status.h"
#include "service/context.h"
#include "service/storage/shard_copy.h"

namespace clusterkit {

// Requests may run on other threads, so they cannot tell anything at once. Thread-compatible.
class LeaderNotices {
 public:
  // Both outlive this.
  LeaderNotices(ServiceContext& context, const ShardCopy& copy) : context_(context), copy_(copy) {}

  void Set(absl::Status notice) { notice_ = std::move(notice); }
  // A call of the state machine has failed, at the end of the log.
  void NoteFailure(SlotId slot, const char* call, const absl::Status& error);
  // Until a failed call is `committed`, the copy itself may be at fault, and nothing is said.
  void Tell(uint64_t committed, Instant now);

 private:
  ServiceContext& context_;
  const ShardCopy& copy_;
  absl::Status notice_;
  uint64_t after_ = 0;
  Instant told_at_ = Instant::InfinitePast();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_LEADER_NOTICES_H_
