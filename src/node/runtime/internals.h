// What a service and a group may do with their node, and other hosts may not. Loop thread only.

#ifndef CLUSTERKIT_NODE_RUNTIME_INTERNALS_H_
#define CLUSTERKIT_NODE_RUNTIME_INTERNALS_H_

#include <functional>
#include <memory>

#include "absl/functional/function_ref.h"
#include "clusterkit/node.h"
#include "metadata/bootstrap/seed_port.h"
#include "metadata/host_report.h"

namespace clusterkit {

class TokenTable;

struct NodeInternals {
  // Null: the node is of no group.
  static std::shared_ptr<const TokenTable> Tokens(const Node& node);
  // The node checks all its invariants after each input, which takes time.
  static void CheckThoroughly(Node& node);
  // See NodeCore for these two.
  static void BecomeServiceNode(Node& node);
  static absl::Status Announce(Node& node, const JobDetails& details);
  // A service tells of its replicas.
  static void ReportHosting(Node& node, std::shared_ptr<const metadata::HostReport> report);
  // The host tells where its seeds lead, and what its arbiter has answered.
  static void UseSeedPort(Node& node,
                          absl::FunctionRef<void(metadata::SeedPort&, Instant now)> use);
  // Calls `watcher` whenever the node's view has changed, before the events of that change, under
  // the rules of Observer::OnEvent. Replaces the watcher before.
  static void WatchViews(Node& node, std::function<void()> watcher);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_NODE_RUNTIME_INTERNALS_H_
