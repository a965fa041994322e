// Forgetting removes nodes from the cluster: by command, on a peer's word, or when they leave.

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_FORGETTING_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_FORGETTING_H_

#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "bare_node/own_shard.h"
#include "membership/membership.h"
#include "membership/part.h"

namespace clusterkit {

// docs/internals/rules.md ("Forgetting a node") says what keeps a forgotten node from coming back.
class Forgetting : private Part {
 public:
  explicit Forgetting(const BareParts& parts);

  absl::Status Forget(const NodeId& node);
  void OnBansHeard(const NodeId& from, const std::vector<ForgottenNode>& told);
  void ForgetLeaving();

 private:
  void ForgetNode(const NodeId& node, const Membership::Ban& ban, std::optional<NodeId> told_by);

  Membership& membership_;
  Connections& connections_;
  Heartbeats& heartbeats_;
  Peers& peers_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_FORGETTING_H_
