// ArbiterCaller makes the calls that the core asks for, beside the node's thread.

#ifndef CLUSTERKIT_GROUP_ARBITER_CALLER_H_
#define CLUSTERKIT_GROUP_ARBITER_CALLER_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "clusterkit/group_worker.h"
#include "clusterkit/node.h"

namespace clusterkit {

// Loop thread only.
class ArbiterCaller {
 public:
  // The node and the loop outlive this. `run_aside` may be null: see Ownership.
  ArbiterCaller(Node& node, EventLoop& loop, std::shared_ptr<Arbiter> arbiter,
                decltype(Ownership::run_aside) run_aside);
  // Does not wait for a call that is under way.
  ~ArbiterCaller();

  // ResourceExhausted: there is no thread to be had. InvalidArgument: the pod's id is malformed.
  absl::Status Start();
  // From now on the node holds no lease without a mandate. REQUIRES: Start() has succeeded.
  void Enable();
  // Call it after each input of the node.
  void Advance();
  // The newest version of the configuration of this view's group that the arbiter holds.
  uint64_t ConfigVersion(const ClusterView& view);

 private:
  class Thread;

  Node& node_;
  EventLoop& loop_;
  const std::shared_ptr<Arbiter> arbiter_;
  decltype(Ownership::run_aside) run_aside_;
  std::string pod_;
  std::unique_ptr<Thread> thread_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_ARBITER_CALLER_H_
