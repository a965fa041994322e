// Simulated bare nodes with safe writes, and what they have told their hosts.

#ifndef CLUSTERKIT_TESTS_SIM_METADATA_CLUSTER_H_
#define CLUSTERKIT_TESTS_SIM_METADATA_CLUSTER_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "clusterkit/record.h"
#include "clusterkit/sim/cluster.h"
#include "metadata/control_message.h"
#include "sim/data_plane.h"
#include "support/catch.h"

namespace clusterkit::sim {

inline Options SafeOptions() {
  Options options = Options::Loopback();
  options.safe_writes = true;
  return options;
}

struct MetadataCluster {
  explicit MetadataCluster(const Topology& topology, const Options& options = SafeOptions())
      : cluster(1, options), plane(cluster) {
    cluster.AddRecordSink(
        [this](const Name& name, const RecordEvent& event) { told[name].insert(event.kind); });
    cluster.AddEventSink([this](const Cluster::TracedEvent& traced) {
      if (const auto* refused = std::get_if<PeerRefused>(&traced.event)) refusals += refused->text;
      if (std::holds_alternative<Halted>(traced.event)) halted.insert(traced.node);
    });
    REQUIRE(Form(cluster, topology).ok());
  }

  std::shared_ptr<const ClusterView> View(const Name& name) const {
    return cluster.node(name).view();
  }
  RecordStatus Status(const Name& name) const {
    const auto view = View(name);
    return view->record() != nullptr ? *view->record() : RecordStatus();
  }
  bool Soon(const std::function<bool()>& done) {
    return cluster.AdvanceUntil(done, absl::Seconds(10));
  }
  bool Serves(const Name& name) const {
    const auto view = View(name);
    return view->copies().state == ShardCopies::State::kReady &&
           view->serve_until() > cluster.LocalNow(name);
  }
  void ReplaceDisk(const Name& name, const Name& primary) {
    cluster.Crash(name);
    cluster.SetDisk(name, std::nullopt);
    REQUIRE(cluster.Restart(name).ok());
    REQUIRE(cluster.node(name).Meet(cluster.BusOf(primary)).ok());
    REQUIRE(Soon([&] { return cluster.node(name).Replicate(cluster.IdOf(primary)).ok(); }));
  }
  void Upgrade(const Name& name) {
    cluster.Crash(name);
    cluster.OptionsOf(name).safe_writes = true;
    REQUIRE(cluster.Restart(name).ok());
  }
  // As a copied file, or as a snapshot of the whole device.
  void Restore(const Name& name, std::optional<PersistentState> state, bool copied) {
    // The disk changes its identity at every other call, and keeps it at the last call below.
    const uint64_t before = cluster.DiskIdentityOf(name);
    while (cluster.DiskIdentityOf(name) == before) cluster.SetDisk(name, state);
    std::optional<metadata::Saved> saved =
        state ? metadata::DecodeSaved(state->record) : std::nullopt;
    if (copied || !state || !saved) return;
    saved->store = cluster.DiskIdentityOf(name);
    state->record = metadata::Encode(*saved);
    cluster.SetDisk(name, state);
  }

  Cluster cluster;
  DataPlane plane;
  std::map<Name, std::set<RecordEvent::Kind>> told;
  std::set<Name> halted;
  std::string refusals;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_TESTS_SIM_METADATA_CLUSTER_H_
