// What a Service hands on to its shards.

#ifndef CLUSTERKIT_SRC_SERVICE_DATA_PLANE_H_
#define CLUSTERKIT_SRC_SERVICE_DATA_PLANE_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/service/report.h"
#include "clusterkit/service/service.h"
#include "service/requests/request.h"

namespace clusterkit {

// HostedShards runs many shards in a process, and SingleShard the older form. See Service for the
// functions that have no comment.
class DataPlane {
 public:
  virtual ~DataPlane() = default;

  // Starts the context, too.
  virtual absl::Status Start(Node* node, const Endpoint& listen) = 0;
  // Returns whether the node is to find its place by these founders.
  virtual bool JoinFounders(std::vector<Endpoint> founders, int copies) = 0;
  virtual absl::Status CheckCopies(int /*copies*/) const { return absl::OkStatus(); }
  // The node has begun to look for its cluster by seeds.
  virtual void OnSeeds(int copies) = 0;

  // `left`: the node has stopped, or has left the cluster.
  virtual void Tick(bool left) = 0;
  virtual void OnEvent(const Event& /*event*/) {}
  virtual void OnSpace(const StateMachines::Space& /*space*/) {}
  virtual void Submit(Request&& request, Instant now) = 0;
  // Answers all requests that wait.
  virtual void FailRequests(const char* why) = 0;

  virtual absl::Status MoveSlots(const SlotSet& /*slots*/, const NodeId& /*to*/) {
    return MovesItself();
  }
  virtual absl::Status CancelMove() { return MovesItself(); }
  virtual absl::StatusOr<SlotSet> TakeBackSlots() { return MovesItself(); }
  virtual void PausePlacement(bool /*paused*/) {}
  virtual void PauseCluster(bool /*paused*/) {}
  virtual void YieldPrimaries(bool /*yields*/) {}

  virtual Service::Status status() const = 0;
  virtual void AddTo(ServiceReport& report) const = 0;
  virtual std::vector<placement::Shard> shards() const { return {}; }
  virtual std::string DescribeShards() const { return ""; }

 private:
  static absl::Status MovesItself() {
    return absl::FailedPreconditionError(
        "a service with many shards moves whole shards, by itself");
  }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_DATA_PLANE_H_
