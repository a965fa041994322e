// What a node of a service tells the controller of itself and of its replicas.

#ifndef CLUSTERKIT_SRC_SERVICE_HOSTED_NODE_REPORT_H_
#define CLUSTERKIT_SRC_SERVICE_HOSTED_NODE_REPORT_H_

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "engine/hosted/host_report.h"
#include "service/context.h"

namespace clusterkit {

// Thread-compatible. Nothing reaches the node before Send().
class NodeReport {
 public:
  explicit NodeReport(ServiceContext& context) : context_(context) {}  // Outlives this.

  // Tells at once that this node takes replicas, of shards with so many copies.
  void Offer(int copies);
  void Pause(bool paused) { paused_ = paused; }
  void PauseCluster(bool paused);
  // Call it regularly. `content`: of the metadata, or null.
  void FollowPause(const record::Content* content);
  void Yield(bool yields) { yields_ = yields; }
  void OnSpace(const StateMachines::Space& space);
  // Tells the process's LagScores, and the log, which nodes are on probation.
  void FollowSlowNodes(const record::Content& content);
  // Tells the node, if there is news.
  void Send(std::vector<record::ReplicaReport> replicas);

  // As the node has it. Empty: before Offer().
  const std::optional<record::HostReport>& sent() const { return sent_; }
  bool paused() const { return paused_; }
  bool yields() const { return yields_; }

 private:
  ServiceContext& context_;
  std::optional<record::HostReport> sent_;
  bool paused_ = false, yields_ = false;
  // What the metadata is to say of a pause, and until when this node asks for that.
  std::optional<std::pair<bool, Instant>> pause_request_;
  std::optional<uint64_t> free_bytes_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_HOSTED_NODE_REPORT_H_
