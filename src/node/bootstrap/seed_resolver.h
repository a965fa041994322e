// SeedResolver looks seeds up again and again, and tells the core where they lead.

#ifndef CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEED_RESOLVER_H_
#define CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEED_RESOLVER_H_

#include <cstddef>
#include <memory>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "engine/seeds/seed_port.h"
#include "node/bootstrap/seeds.h"

namespace clusterkit {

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
  record::Seeds seeds_;
  std::vector<Lookup> lookups_;  // By seed.
  bool changed_ = true;
  bool hurries_ = false;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEED_RESOLVER_H_
