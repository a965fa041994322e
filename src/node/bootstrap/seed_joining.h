// SeedJoining gives the core its seeds, and explains why the node has no cluster yet.

#ifndef CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEED_JOINING_H_
#define CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEED_JOINING_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "node/bootstrap/seed_resolver.h"
#include "node/bootstrap/seeds.h"

namespace clusterkit {

class SeedJoining {
 public:
  // The node of `ports` must outlive this object. `seeds` come from CheckedSeeds().
  SeedJoining(const SeedPorts& ports, const SeedOptions& seeds);

  // Gives the node the options of a cluster with seeds. The errors of Service::Join.
  absl::Status Start();
  void Tick();
  // Only records the event, which may arrive within any call to the node.
  void OnEvent(const Event& event);
  // The node is a member of a group, or of a cluster that has its shards.
  bool placed() const { return placed_; }

  // Not OK: the node is no member any more, and will not become one by itself.
  const absl::Status& removal() const { return removal_; }

 private:
  void WatchRemoval(const ClusterView& view);
  void Explain(const std::string& why);
  void ExplainSearch();

  const SeedPorts ports_;
  SeedResolver resolver_;
  const int copies_;
  std::string refusal_;      // The first one that an operator can mend.
  std::string last_reason_;  // Why this node had no cluster at the last look.
  const Instant began_;
  bool placed_ = false;
  Instant next_explanation_ = Instant::InfinitePast();
  std::optional<Instant> removed_at_;
  absl::Status removal_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEED_JOINING_H_
