// Which acknowledged writes a failover may lose.

#ifndef CLUSTERKIT_SRC_SIM_CHECKERS_WRITES_KEPT_H_
#define CLUSTERKIT_SRC_SIM_CHECKERS_WRITES_KEPT_H_

#include <map>

#include "absl/time/time.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/types.h"
#include "sim/checkers/checkers.h"
#include "sim/lineage.h"

namespace clusterkit::sim {

// No failover loses a write that Redis would keep. Redis loses what a primary acknowledged after
// its successor last heard of it; but it lets no replica stand by itself that has not heard of its
// primary since it follows it, or not for long.
class WritesKept : public Checker {
 public:
  WritesKept() : Checker("writes-kept") {}

  // A primary has acknowledged writes; `data` is all that it has. What another acknowledges under a
  // smaller config epoch later, after it was replaced, is lost with Redis, too.
  void OnWrites(const NodeView& primary, const Lineage& data);
  // A process begins. Whoever took writes as a primary and does not know it any more, came back
  // with an old state file: an operator gave its writes up.
  void OnStart(const NodeView& self);

  enum class How {
    kFailed,  // The primary failed.
    kAsked,  // The primary asked for it, to hand over or for want of its data: what it has is kept.
    kForced,  // An operator took the loss into account.
  };
  struct Promotion {
    NodeId winner, replaced;
    ShardId shard;
    Epoch epoch;
    How how = How::kFailed;
    // Since the winner last heard of the node that it replaces, and the longest that Redis allows.
    absl::Duration silence = absl::ZeroDuration(), most = absl::ZeroDuration();
  };
  // `left`: what the replaced primary has at this moment.
  void OnPromoted(const Promotion& promotion, const Lineage& winners, const Lineage& left);

 private:
  struct Kept {
    NodeId primary;
    Epoch epoch;
    Lineage writes;
  };
  std::map<ShardId, Kept> kept_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_CHECKERS_WRITES_KEPT_H_
