// A replica that is to drop its copy: for another shard, or because it leaves the cluster.

#ifndef CLUSTERKIT_BARE_NODE_COPY_EXIT_H_
#define CLUSTERKIT_BARE_NODE_COPY_EXIT_H_

#include <optional>

#include "absl/time/time.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// A safe write may be on two nodes only, the primary and this one. If this copy went at once, and
// the primary died before another copy counted, the write would be lost. So the replica asks its
// primary, which has the voters accept a set of copies without this one, if enough others are left.
//
// Thread-compatible.
class CopyExit {
 public:
  explicit CopyExit(const Options& options) : options_(&options) {}  // Outlives this.

  // This node is a primary or a replica anew.
  void OnNewRole() { *this = CopyExit(*options_); }
  // An operator wants this node to follow `primary` when it may go. Empty: no longer.
  void Follow(std::optional<NodeId> primary) { next_primary_ = primary; }
  const std::optional<NodeId>& next_primary() const { return next_primary_; }

  // Whether the copy may be dropped now. Otherwise this node asks; call it again.
  bool MayGo(Instant now) {
    if (!Asks(now)) left_out_ = false;
    asks_until_ = now + options_->node_timeout;
    return left_out_;
  }
  bool Asks(Instant now) const { return asks_until_ && now < *asks_until_; }
  // The primary has spoken.
  void OnPrimarySaid(bool left_out) { left_out_ = left_out; }

 private:
  const Options* options_;
  std::optional<NodeId> next_primary_;
  std::optional<Instant> asks_until_;
  bool left_out_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_COPY_EXIT_H_
