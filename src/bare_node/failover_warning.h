// Warns of a shard whose replicas can never be elected, because too few nodes vote. Such a cluster
// looks healthy until its primary dies.

#ifndef CLUSTERKIT_BARE_NODE_FAILOVER_WARNING_H_
#define CLUSTERKIT_BARE_NODE_FAILOVER_WARNING_H_

#include <optional>
#include <string>

#include "clusterkit/cluster_view.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"

namespace clusterkit {

class FailoverWarning {
 public:
  // Returns a line for the log once the voters have been too few for a node timeout, and another
  // line when they are enough again. The delay lets a new cluster form in silence.
  std::optional<std::string> Check(const ClusterView& view, const Options& options, Instant now);

 private:
  std::optional<Instant> too_few_since_;
  bool warned_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_FAILOVER_WARNING_H_
