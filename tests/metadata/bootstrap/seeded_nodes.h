// Simulated servers that find each other by seeds.

#ifndef CLUSTERKIT_TESTS_METADATA_BOOTSTRAP_SEEDED_NODES_H_
#define CLUSTERKIT_TESTS_METADATA_BOOTSTRAP_SEEDED_NODES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/deployed.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {

// NOLINTNEXTLINE(bugprone-throwing-static-initialization): a test may end without memory.
inline const std::vector<Name> kThree = {"a", "b", "c"};

// Each machine has seeds of its own.
struct SeededNodes : Deployed {
  explicit SeededNodes(uint64_t seed = 1) : Deployed({.seed = seed, .nodes = 0, .asks = false}) {
    cluster.AddRecordSink([this](const Name& /*name*/, const RecordEvent& event) {
      if (event.kind == RecordEvent::Kind::kAdopted) clusters.insert(event.text);
    });
  }

  void Seed(const Name& name, const std::vector<Name>& seeds, int expect = 0,
            const std::string& zone = "") {
    ServerOptions options;
    options.node = Options::Loopback();
    for (const Name& seed : seeds) options.seeds.push_back({seed, 1});
    options.expect =
        expect > 0 ? expect : static_cast<int>(std::set(seeds.begin(), seeds.end()).size());
    options.bootstrap = BootstrapMode::kAutomatic;
    options.zone = zone;
    options.service.placement = {.shards = 2, .replace_after = absl::Seconds(5)};
    REQUIRE(Add(name, options).ok());
  }
  // Whether all nodes that run become ready members of one cluster, with the same primaries.
  bool BecomesWhole(absl::Duration limit = absl::Seconds(30)) {
    const auto whole = [this] {
      std::set<std::vector<NodeId>> owners;
      for (const Name& name : Running()) {
        const auto view = View(name);
        if (view->record() == nullptr || !service(name).status().ready) return false;
        std::vector<NodeId> ids;
        for (const placement::Shard& shard : service(name).shards()) ids.push_back(shard.primary);
        owners.insert(ids);
      }
      return owners.size() == 1;
    };
    return cluster.AdvanceUntil(whole, limit);
  }
  // Appends to a slot at each node that takes it, and notes in `acknowledged` what was done.
  void WriteEverywhere(SlotId slot, const std::string& text) {
    for (const Name& name : Running()) {
      if (cluster.Paused(name)) continue;
      service(name).Write(slot, text, Safety::kSafe, [=, this](const Outcome& outcome) {
        if (outcome.kind == Outcome::Kind::kDone) acknowledged[text] = outcome.text;
      });
    }
  }
  // The content of the slot after a safe write. Empty: none was acknowledged.
  std::string Write(SlotId slot = SlotId{0}, int tries = 50) {
    const std::string text = absl::StrCat("<", ++writes, ">");
    for (int i = 0; i < tries && !acknowledged.contains(text); ++i) {
      WriteEverywhere(slot, text);
      cluster.Advance(absl::Milliseconds(200));
    }
    return acknowledged.contains(text) ? acknowledged[text] : "";
  }

  std::map<std::string, std::string> acknowledged;  // Records, with their answers.
  std::set<std::string> clusters;                   // All that any node has ever belonged to.
  int writes = 0;
};

inline void AddThree(SeededNodes& nodes) {
  for (const Name& name : kThree) nodes.Seed(name, kThree);
}

// Empty if no node is the primary of a shard by its own view.
inline Name FirstOwner(SeededNodes& nodes) {
  for (const Name& name : nodes.Running()) {
    if (std::ranges::contains(nodes.service(name).shards(), nodes.cluster.IdOf(name),
                              &placement::Shard::primary))
      return name;
  }
  return "";
}

// Empty if no node has saved a founding.
inline Name FirstSealed(SeededNodes& nodes) {
  for (const Name& name : nodes.cluster.names()) {
    const auto disk = nodes.cluster.DiskOf(name);
    if (disk && !disk->record.empty()) return name;
  }
  return "";
}

inline void AdvanceFinelyUntil(SeededNodes& nodes, const std::function<bool()>& done) {
  for (int i = 0; i < 100000 && !done(); ++i) nodes.cluster.Advance(absl::Microseconds(50));
}

}  // namespace clusterkit::deployment_test

#endif  // CLUSTERKIT_TESTS_METADATA_BOOTSTRAP_SEEDED_NODES_H_
