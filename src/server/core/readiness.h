// Whether the cluster can rely on a node's copies.

#ifndef CLUSTERKIT_SERVER_CORE_READINESS_H_
#define CLUSTERKIT_SERVER_CORE_READINESS_H_

#include <cstdint>
#include <map>
#include <optional>

#include "clusterkit/service/report.h"
#include "clusterkit/service/service.h"

namespace clusterkit {

// A rolling restart must not go on to the next node before this one is back in the in-sync sets.
// But on a busy machine a copy often leaves its set for a moment, and a load balancer should not
// hear of that. So a copy that has been in sync may be behind for health::kGraceOfReadiness.
//
// A node that has just started is not ready either while the cluster waits for it to make up for a
// lost node. Otherwise the next node could be taken away, with the last copy or a needed vote. Once
// the node has been ready, later repairs do not count, or a loss could make all nodes unready.
//
// Thread-compatible.
class Readiness {
 public:
  // `ready` is that of Service::Status.
  void Tick(const Service& service, const Node& node, bool ready, Instant now);
  bool IsBehind(const ServiceReport& report, const NodeId& self, Instant now) const;

 private:
  bool IsAwaited(const ServiceReport& report, const Node& node, Instant now);

  bool awaited_ = true;
  std::optional<bool> began_empty_;
  std::optional<Instant> filled_at_;  // When a copy here was last being filled.
  std::optional<Instant> has_copies_since_;
  Instant ready_at_ = Instant::InfiniteFuture();  // For the first time.
  uint64_t version_ = 0;                          // Of the view that `left_at_` follows.
  // When each copy has left its in-sync set, or InfiniteFuture while the copy is in that set.
  std::map<ShardId, Instant> left_at_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVER_CORE_READINESS_H_
