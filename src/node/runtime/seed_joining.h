// SeedJoining gives the core its seeds, and explains why the node has no cluster yet.

#ifndef CLUSTERKIT_NODE_RUNTIME_SEED_JOINING_H_
#define CLUSTERKIT_NODE_RUNTIME_SEED_JOINING_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "clusterkit/cluster_view.h"
#include "metadata/bootstrap/seed_port.h"
#include "node/runtime/seeds.h"

namespace clusterkit {

// SeedResolver looks seeds up again and again, and tells the core where they lead.
class SeedResolver {
 public:
  // `ports` must outlive this object. `seeds.buses` has no duplicates.
  SeedResolver(const SeedPorts& ports, const SeedOptions& seeds);

  // Tells the core of the seeds, if they have changed.
  void Report();
  void Tick(const ClusterView& view);

 private:
  struct Lookup {
    bool under_way = false;
    Instant ended = Instant::InfinitePast();
  };

  void LookUp(size_t index);
  void OnFound(size_t index, std::vector<Endpoint> found);

  const SeedPorts& ports_;
  const decltype(SeedOptions::look_up) look_up_;
  metadata::Seeds seeds_;
  std::vector<Lookup> lookups_;  // By seed.
  bool changed_ = true;
  bool hurries_ = false;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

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

#endif  // CLUSTERKIT_NODE_RUNTIME_SEED_JOINING_H_
