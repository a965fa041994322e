// noisy_week [DAYS [LOSS PER MILLE [WRITES A SECOND]]]
//
// Counts the nodes that are set aside without need among three simulated servers with seeds and the
// default options. All nodes are alike: their links lose frames as TCP does, each disk stands still
// for up to 0.5 s about once a minute, and each process for up to 1 s about once in ten minutes.
// Without arguments: 7 days, 0.1 % loss, 10 writes a second. At the end one disk becomes slow,
// which shows that the cluster still tells a slow node.

#include <cstdint>
#include <functional>
#include <iostream>
#include <vector>

#include "absl/strings/str_cat.h"
#include "arguments.h"
#include "metadata/hosting.h"
#include "sim/servers/deployment.h"
#include "sim/servers/registers.h"
#include "sim/servers/setup.h"
#include "sim/service_client.h"

namespace clusterkit::sim {
namespace {

constexpr absl::Duration kSync = absl::Milliseconds(1);

// Calls `act` at random times, on average once in `mean`.
void Repeat(Deployment& all, absl::Duration mean, const std::function<void()>& act) {
  all.After(all.rng.Between({}, 2 * mean), [&all, mean, act] {
    act();
    Repeat(all, mean, act);
  });
}

void AddNoise(Deployment& all, const Name& name) {
  Repeat(all, absl::Minutes(1), [&all, name] {
    bool& hangs = all.site(name).faults.sync_hangs;
    hangs = true;
    all.After(all.rng.Between({}, absl::Milliseconds(500)), [&hangs] { hangs = false; });
  });
  Repeat(all, absl::Minutes(10), [&all, name] {
    all.cluster.Pause(name);
    all.After(all.rng.Between({}, absl::Seconds(1)), [&all, name] { all.cluster.Resume(name); });
  });
}

bool IsOnProbation(Deployment& all, const Name& name) {
  const std::shared_ptr<const ClusterView> view = all.cluster.node("n0").view();
  return view->record()->hosting->version->content->IsOnProbation(all.cluster.IdOf(name));
}

int Run(double days, uint32_t loss, int rate) {
  SimulatedService service;
  UseRegisters(service);
  Deployment all(1, service.machines, /*on_disk=*/true);
  all.cluster.SetThorough(false);
  const std::vector<Name> names = {"n0", "n1", "n2"};
  for (int number = 0; number < 3; ++number) {
    if (!all.Add(names[number], ServerSetup().OptionsOf(number)).ok()) return 1;
    all.cluster.SetDiskFaults(names[number], {.sync_latency = kSync});
  }
  all.cluster.Advance(absl::Minutes(1));

  SimulatedClient client(all.cluster, Deployment::kOutside, names, all.rng.Next());
  uint64_t writes = 0;
  Repeat(all, absl::Seconds(1) / rate, [&] {
    const SlotId slot{static_cast<uint16_t>(all.rng.Below(64) * (kSlotCount / 64))};
    const auto count = [&writes](const ClientCore::Result& end) { writes += end.ok() ? 1 : 0; };
    client.Submit({.slot = slot, .write = true, .data = "x", .done = count}).IgnoreError();
  });
  all.cluster.SetDefaultFaults({.latency = absl::Microseconds(500), .loss_per_mille = loss});
  for (const Name& name : names) AddNoise(all, name);

  int verdicts = 0;
  std::vector<bool> aside(names.size());
  for (int64_t second = 1; second <= static_cast<int64_t>(days * 86400); ++second) {
    all.cluster.Advance(absl::Seconds(1));
    for (size_t i = 0; i < names.size(); ++i) {
      const bool now = IsOnProbation(all, names[i]);
      verdicts += now && !aside[i] ? 1 : 0;
      aside[i] = now;
    }
    if (second % 3600 == 0)
      std::cerr << second / 3600 << " hours, " << writes << " writes: " << verdicts << "\n";
  }
  std::cout << days << " days, " << writes << " writes: " << verdicts
            << " times a node was set aside\n";

  const Instant slowed = all.cluster.now();
  all.cluster.SetDiskFaults("n1", {.sync_latency = absl::Milliseconds(300)});
  if (!all.cluster.AdvanceUntil([&] { return IsOnProbation(all, "n1"); }, absl::Minutes(1)))
    return 1;
  std::cout << "then a node whose syncs take 300 ms is set aside after "
            << all.cluster.now() - slowed << "\n";
  return 0;
}

}  // namespace
}  // namespace clusterkit::sim

int main(int argc, char** argv) {
  double days = 7;
  int loss = 1, rate = 10;
  clusterkit::bench::ReadArguments(argc, argv,
                                   {{"[days]", &days, 0, 1000},
                                    {"[loss-per-mille]", &loss, 0, 999},
                                    {"[writes-a-second]", &rate, 1}});
  return clusterkit::sim::Run(days, static_cast<uint32_t>(loss), rate);
}
