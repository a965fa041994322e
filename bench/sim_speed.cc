// sim_speed [--nodes=200] [--seconds=30] [--node-timeout-ms=2000] [--seed=1] [--record]
//
// Prints how fast the simulator runs: half of the nodes are primaries, the others their replicas.
// First they are left alone for so many virtual seconds, then once more, with a tenth of the
// primaries crashing in the middle. All rates are per second of CPU time, which other programs on
// the machine disturb less than they do the clock on the wall.
//
// With --record the cluster has safe writes, three copies in three zones, and default options. It
// forms, rests for so many seconds, loses a zone without a word, and gets the zone back.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <ctime>
#include <functional>
#include <iostream>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "../src/sim/zones.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "arguments.h"
#include "clusterkit/sim/cluster.h"

namespace {

using clusterkit::Options;
using clusterkit::sim::Cluster;
using Flags = std::map<std::string, int64_t>;

// Runs `phase` and prints what it did in which time. Returns the seconds of CPU time.
double Measure(const std::string& name, Cluster& cluster, const std::function<void()>& phase) {
  const clusterkit::Instant start = cluster.now();
  const uint64_t frames = cluster.frames_sent(), steps = cluster.steps_run();
  const std::clock_t before = std::clock();
  phase();
  const double cpu =
      std::max<double>(static_cast<double>(std::clock() - before), 1) / CLOCKS_PER_SEC;
  const double simulated = absl::ToDoubleSeconds(cluster.now() - start);
  const auto rate = [cpu](uint64_t count) { return static_cast<double>(count) / cpu; };
  std::cout << absl::StrFormat("%-8s %12.2f %10.3f %16.2f %14.0f %14.0f\n", name, simulated, cpu,
                               simulated / cpu, rate(cluster.frames_sent() - frames),
                               rate(cluster.steps_run() - steps))
            << std::flush;
  return cpu;
}

// Bytes that nodes have sent and received so far.
struct Bytes {
  double sent = 0, received = 0;
};

Bytes BytesOf(Cluster& cluster, const std::set<std::string>& names) {
  Bytes bytes;
  for (const std::string& name : names) {
    const clusterkit::Metrics metrics = cluster.node(name).Measure();
    for (const auto& traffic : metrics.sent) bytes.sent += static_cast<double>(traffic.bytes);
    for (const auto& traffic : metrics.received)
      bytes.received += static_cast<double>(traffic.bytes);
  }
  return bytes;
}

// What an idle node costs. The processor time includes the simulator's own.
std::string MeasureRest(Cluster& cluster, absl::Duration length) {
  using Clock = std::chrono::steady_clock;
  std::set<std::string> groups[2];  // The voters are second.
  const auto view = cluster.node("n0").view();
  for (const std::string& name : cluster.names())
    groups[view->IsVoter(cluster.IdOf(name)) ? 1 : 0].insert(name);
  struct Turns {
    Clock::duration spent[2] = {};
    Clock::time_point began = Clock::now();
    size_t group = 0;
  };
  const Bytes before[] = {BytesOf(cluster, groups[0]), BytesOf(cluster, groups[1])};
  const auto turns = std::make_shared<Turns>();
  cluster.AddTurnSink([turns, voters = groups[1]](const std::string& name) {
    const Clock::time_point now = Clock::now();
    turns->spent[turns->group] += now - turns->began;
    turns->began = now;
    turns->group = voters.count(name);
  });
  const double cpu = Measure("idle", cluster, [&] { cluster.Advance(length); });
  const double all = std::max<double>((turns->spent[0] + turns->spent[1]).count(), 1);
  std::string text = absl::StrFormat("%-8s %12s %16s %16s %16s\n", "idle", "nodes", "sent B/s",
                                     "received B/s", "CPU us/s");
  for (size_t i = 0; i < 2; ++i) {
    const double each = static_cast<double>(groups[i].size()) * absl::ToDoubleSeconds(length);
    if (each == 0) continue;
    const Bytes after = BytesOf(cluster, groups[i]);
    absl::StrAppendFormat(&text, "%-8s %12d %16.0f %16.0f %16.0f\n", i == 1 ? "voter" : "other",
                          groups[i].size(), (after.sent - before[i].sent) / each,
                          (after.received - before[i].received) / each,
                          1e6 * cpu * static_cast<double>(turns->spent[i].count()) / all / each);
  }
  return text;
}

int RunWithRecord(const Flags& flags) {
  using clusterkit::sim::Zones;
  if (flags.at("--nodes") < 3 || flags.at("--nodes") > 2048) {
    std::cerr << "--record needs 3 to 2048 nodes\n";
    return 2;
  }
  Options options;
  options.safe_writes = options.confirms_reads = true;
  Cluster cluster(static_cast<uint64_t>(flags.at("--seed")), options);
  cluster.SetThorough(false);
  Zones zones(cluster, static_cast<int>(flags.at("--nodes")));
  const auto never = [] { return false; };
  absl::Status status;
  Measure("form", cluster, [&] { status = zones.Form(); });
  if (!status.ok()) return std::cerr << status.message() << "\n", 1;
  // The voters are spread over the zones one lease length after the other.
  Measure("settle", cluster, [&] { cluster.Advance(options.node_timeout); });
  const std::string rest = MeasureRest(cluster, absl::Seconds(flags.at("--seconds")));

  // The worst zone to lose is that of the controller.
  const auto controller = cluster.node("n0").view()->record()->controller;
  int zone = 0;
  for (int i = 0; i < flags.at("--nodes"); ++i) {
    if (cluster.IdOf(Zones::NameOf(i)) == controller) zone = Zones::ZoneOf(i);
  }
  bool healed = false;
  Measure("lose", cluster, [&] {
    zones.Silence(zone);
    zones.RunUntil(never, absl::Milliseconds(1));
    healed = zones.RunUntil([&] { return zones.Writable(); }, absl::Minutes(2));
  });
  if (!healed) return std::cerr << "not all shards take safe writes after the loss\n", 1;
  Measure("without", cluster, [&] { zones.RunUntil(never, options.node_timeout); });
  Measure("return", cluster, [&] {
    healed =
        zones.Restart(zone).ok() && zones.RunUntil([&] { return zones.Whole(); }, absl::Minutes(2));
  });
  std::cout << rest;
  if (!healed) return std::cerr << "the cluster is not whole after the zone's return\n", 1;
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  Flags flags = {{"--nodes", 200}, {"--seconds", 30}, {"--node-timeout-ms", 2000}, {"--seed", 1}};
  bool record = false;
  clusterkit::bench::ReadArguments(argc, argv,
                                   {{"--nodes", &flags["--nodes"]},
                                    {"--seconds", &flags["--seconds"]},
                                    {"--node-timeout-ms", &flags["--node-timeout-ms"]},
                                    {"--seed", &flags["--seed"]},
                                    {"--record", &record}});

  Options options;
  options.node_timeout = absl::Milliseconds(flags["--node-timeout-ms"]);
  Cluster cluster(static_cast<uint64_t>(flags["--seed"]), options);
  const int primaries = static_cast<int>(std::max<int64_t>(flags["--nodes"] / 2, 1));
  const absl::Duration seconds = absl::Seconds(flags["--seconds"]);

  std::cout << absl::StrFormat("%-8s %12s %10s %16s %14s %14s\n", "phase", "virtual s", "CPU s",
                               "virtual s/CPU s", "frames/CPU s", "steps/CPU s");
  if (record) return RunWithRecord(flags);
  absl::Status formed;
  Measure("form", cluster, [&] { formed = Form(cluster, {primaries, 1, /*preloaded=*/true}); });
  if (!formed.ok()) {
    std::cerr << formed.message() << "\n";
    return 1;
  }
  Measure("idle", cluster, [&] { cluster.Advance(seconds); });
  Measure("crash", cluster, [&] {
    cluster.Advance(seconds / 2);
    for (int i = 0; i < std::max(primaries / 10, 1); ++i) cluster.Crash(absl::StrCat("p", i + 1));
    cluster.Advance(seconds - seconds / 2);
  });
  return 0;
}
