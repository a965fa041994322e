// slow_node [SEEDS [FAULT]]
//
// Counts the writes that one impaired node delays. Three simulated servers with the default options
// take 100 writes a second, and a node that is not the controller has a fault for 30 s. A line
// gives the number of writes over 50 ms for each seed, and the median. Without arguments: three
// seeds of each fault.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <iostream>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "arguments.h"
#include "sim/servers/deployment.h"
#include "sim/servers/registers.h"
#include "sim/servers/setup.h"
#include "sim/service_client.h"

namespace clusterkit::sim {
namespace {

using absl::Milliseconds;

// Sets the state that the victim has so long after the fault began.
using Impairment = std::function<void(Cluster&, const Name& victim, absl::Duration age)>;

void SetLinks(Cluster& cluster, const Name& node, std::vector<Name> peers,
              const LinkFaults& faults) {
  std::erase(peers, node);
  for (const Name& peer : peers) {
    cluster.SetFaults(node, peer, faults);
    cluster.SetFaults(peer, node, faults);
  }
}

std::vector<std::pair<std::string, Impairment>> Impairments() {
  const std::vector<Name> nodes = {"n0", "n1", "n2"};
  const std::vector<Name> everybody = {"n0", "n1", "n2", Deployment::kOutside};
  const auto syncs = [](int millis) {
    return [=](Cluster& cluster, const Name& victim, absl::Duration /*age*/) {
      cluster.SetDiskFaults(victim, {.sync_latency = Milliseconds(millis)});
    };
  };
  return {{"sync-60ms", syncs(60)},
          {"sync-300ms", syncs(300)},
          {"sync-2s", syncs(2000)},
          {"far",
           [=](Cluster& cluster, const Name& victim, absl::Duration /*age*/) {
             SetLinks(cluster, victim, everybody, {.latency = Milliseconds(35)});
           }},
          {"pauses",
           [](Cluster& cluster, const Name& victim, absl::Duration age) {
             const bool pauses = age % Milliseconds(500) < Milliseconds(300);
             pauses ? cluster.Pause(victim) : cluster.Resume(victim);
           }},
          {"loss",
           [=](Cluster& cluster, const Name& victim, absl::Duration /*age*/) {
             SetLinks(cluster, victim, nodes, {.loss_per_mille = 100});
           }},
          {"flapping",
           [=](Cluster& cluster, const Name& victim, absl::Duration age) {
             SetLinks(cluster, victim, everybody,
                      {.cut = age % absl::Seconds(6) < absl::Seconds(2)});
           }},
          {"hang", [](Cluster& cluster, const Name& victim,
                      absl::Duration /*age*/) { cluster.Suspend(victim); }},
          {"noise", [=](Cluster& cluster, const Name& /*victim*/, absl::Duration /*age*/) {
             for (const Name& node : nodes) SetLinks(cluster, node, nodes, {.loss_per_mille = 1});
           }}};
}

// Returns -1 if the cluster does not start.
int CountSlowWrites(const Impairment& impair, uint64_t seed) {
  SimulatedService service;
  UseRegisters(service);
  Deployment all(seed, service.machines, /*on_disk=*/true);
  Cluster& cluster = all.cluster;
  cluster.SetThorough(false);
  const std::vector<Name> names = {"n0", "n1", "n2"};
  for (int number = 0; number < 3; ++number) {
    if (!all.Add(names[number], ServerSetup().OptionsOf(number)).ok()) return -1;
    cluster.SetDiskFaults(names[number], {.sync_latency = Milliseconds(1)});
  }
  cluster.Advance(absl::Seconds(22));
  const bool controls = cluster.node("n2").view()->record()->controller == cluster.IdOf("n2");
  const Name victim = controls ? "n1" : "n2";

  int slow = 0;  // A write counts until it has ended in time.
  SimulatedClient client(cluster, Deployment::kOutside, names, all.rng.Next());
  const absl::Duration warm_up = absl::Seconds(2) + all.rng.Between({}, absl::Seconds(1));
  const absl::Duration length = absl::Seconds(30);
  for (absl::Duration age; age < length; age += Milliseconds(100))
    all.After(warm_up + age, [&, age] { impair(cluster, victim, age); });
  for (const Instant end = cluster.now() + warm_up + length; cluster.now() < end;) {
    cluster.Advance(all.rng.Between({}, Milliseconds(20)));
    const SlotId slot{static_cast<uint16_t>(all.rng.Below(240) * (kSlotCount / 240))};
    ++slow;
    const auto done = [&, due = cluster.now() + Milliseconds(50)](const ClientCore::Result& end) {
      if (end.ok() && cluster.now() <= due) --slow;
    };
    client.Submit({.slot = slot, .write = true, .data = "x", .done = done}).IgnoreError();
  }
  cluster.Advance(Milliseconds(50));
  return slow;
}

}  // namespace
}  // namespace clusterkit::sim

int main(int argc, char** argv) {
  auto faults = clusterkit::sim::Impairments();
  const auto names = faults | std::views::keys | std::ranges::to<std::vector<std::string>>();
  int seeds = 3;
  std::string only;
  clusterkit::bench::ReadArguments(
      argc, argv, {{"[seeds]", &seeds, 1}, {.name = "[fault]", .value = &only, .choices = names}});
  if (!only.empty()) std::erase_if(faults, [&](const auto& fault) { return fault.first != only; });
  for (const auto& [name, impair] : faults) {
    std::vector<int> counts;
    for (int seed = 1; seed <= seeds; ++seed)
      counts.push_back(clusterkit::sim::CountSlowWrites(impair, seed));
    std::cout << name << ": " << absl::StrJoin(counts, " ");
    std::ranges::sort(counts);
    std::cout << ", median " << counts[counts.size() / 2] << std::endl;
    if (counts.front() < 0) return 1;
  }
  return 0;
}
