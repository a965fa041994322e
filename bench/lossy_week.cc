// lossy_week [DAYS [LOSS PER MILLE [NODES]]]
//
// Counts needless failovers in a simulated cluster with a record and the default options, on links
// that lose frames as TCP does. Without arguments: 7 days, 1 % loss, one shard of 3 nodes. At the
// end the primary falls silent, which shows what the losses have done to the time of a failover.

#include <cstdint>
#include <iostream>
#include <variant>

#include "arguments.h"
#include "clusterkit/sim/cluster.h"
#include "sim/data_plane.h"

int main(int argc, char** argv) {
  using clusterkit::ElectionEnded;
  using clusterkit::HealthChanged;
  using clusterkit::sim::Cluster;

  double days = 7;
  int per_mille = 10, nodes = 3;
  clusterkit::bench::ReadArguments(
      argc, argv,
      {{"[days]", &days}, {"[loss-per-mille]", &per_mille, 0, 999}, {"[nodes]", &nodes, 3}});
  if (nodes % 3 != 0) return std::cerr << "the number of nodes must be a multiple of 3\n", 2;
  const auto loss = static_cast<uint32_t>(per_mille);

  clusterkit::Options options;
  options.safe_writes = options.confirms_reads = true;
  Cluster cluster(1, options);
  const clusterkit::sim::DataPlane plane(cluster);
  if (const absl::Status formed = Form(cluster, {nodes / 3, 2, /*preloaded=*/true}); !formed.ok()) {
    std::cerr << formed.message() << "\n";
    return 1;
  }
  cluster.Advance(absl::Minutes(1));

  int failures = 0, elections = 0;
  cluster.AddEventSink([&](const Cluster::TracedEvent& traced) {
    const auto* health = std::get_if<HealthChanged>(&traced.event);
    failures += health != nullptr && health->to != clusterkit::Health::kOnline ? 1 : 0;
    const auto* election = std::get_if<ElectionEnded>(&traced.event);
    elections += election != nullptr && election->how == ElectionEnded::How::kWon ? 1 : 0;
  });
  cluster.SetDefaultFaults({.latency = absl::Microseconds(500), .loss_per_mille = loss});
  const uint64_t frames = cluster.frames_sent();
  cluster.Advance(absl::Hours(24) * days);
  std::cout << days << " days, " << cluster.frames_sent() - frames << " frames: " << elections
            << " failovers, " << failures << " times a node took another for failed\n";

  const int before = elections;
  const clusterkit::Instant silent = cluster.now();
  cluster.Pause(cluster.NameOf(cluster.node("p1").view()->OwnerOf({0})->id));
  if (!cluster.AdvanceUntil([&] { return elections > before; }, absl::Minutes(1))) return 1;
  std::cout << "then a silent primary is replaced after " << cluster.now() - silent << "\n";
  return 0;
}
