// placement
//
// How well the placement function shares out a small cluster, how much it moves for that, and how
// long it takes for a large one. Nothing is really moved. Times are processor times.

#include "controller/placement/plan.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "clusterkit/random.h"

namespace clusterkit::placement {
namespace {

template <typename T>
T OrExit(absl::StatusOr<T> result) {
  if (result.ok()) return *std::move(result);
  std::fprintf(stderr, "%s\n", result.status().ToString().c_str());
  std::exit(1);
}

// Each letter of `zones` is the zone of a node, in turn.
void Grow(Layout& layout, size_t nodes, const std::string& zones, Rng& rng) {
  while (layout.nodes.size() < nodes) {
    const std::string zone =
        zones.empty() ? "" : zones.substr(layout.nodes.size() % zones.size(), 1);
    layout.nodes.push_back({.id = NodeId::Random(rng), .zone = zone, .capacity = 100});
  }
}

// Shards with three copies on neighbouring nodes. Their sizes are up to a tenth off the mean.
Layout Founded(size_t nodes, size_t shards, uint64_t bytes, const std::string& zones, Rng& rng) {
  Layout layout;
  Grow(layout, nodes, zones, rng);
  for (size_t i = 0; i < shards; ++i) {
    Shard shard{.id = ShardId::Random(rng), .primary = layout.nodes[i % nodes].id};
    shard.slots.Add(SlotRange{{static_cast<uint16_t>(i * kSlotCount / shards)},
                              {static_cast<uint16_t>((i + 1) * kSlotCount / shards - 1)}});
    shard.bytes = bytes / shards * (900 + rng.Below(201)) / 1000;
    for (size_t k = 0; k < 3; ++k) shard.copies.push_back({layout.nodes[(i + k) % nodes].id});
    layout.shards.push_back(shard);
  }
  return layout;
}

struct Quality {
  double moved = 0, least = 0, bytes_off = 0, primaries_off = 0;
};

// The least is what the nodes that stay lack to an even share.
Quality Settle(Layout& layout) {
  std::map<NodeId, double> before, after, leads;
  double total = 0;
  for (const Shard& shard : layout.shards) {
    for (const Copy& copy : shard.copies) before[copy.node] += static_cast<double>(shard.bytes);
    total += 3 * static_cast<double>(shard.bytes);
  }
  Forecast forecast = OrExit(PlanToRest(layout, {}));
  layout = std::move(forecast.layout);
  std::erase_if(layout.nodes, [](const Member& node) { return node.leaving; });
  for (const Shard& shard : layout.shards) {
    for (const Copy& copy : shard.copies) after[copy.node] += static_cast<double>(shard.bytes);
    leads[shard.primary] += 1 / static_cast<double>(layout.shards.size());
  }
  Quality quality{.moved = static_cast<double>(forecast.bytes)};
  const auto nodes = static_cast<double>(layout.nodes.size());
  for (const Member& node : layout.nodes) {
    quality.least += std::max(0.0, total / nodes - before[node.id]);
    quality.bytes_off = std::max(quality.bytes_off, std::abs(after[node.id] * nodes / total - 1));
    quality.primaries_off = std::max(quality.primaries_off, std::abs(leads[node.id] * nodes - 1));
  }
  return quality;
}

void Resize(const std::vector<size_t>& sizes, const std::string& zones) {
  constexpr int kRuns = 200;
  std::string name = std::to_string(sizes[0]);
  for (size_t i = 1; i < sizes.size(); ++i) name += " to " + std::to_string(sizes[i]);
  double sum = 0, worst = 0, bytes_off = 0, primaries_off = 0;
  for (uint64_t seed = 0; seed < kRuns; ++seed) {
    Rng rng(seed);
    Layout layout = Founded(sizes[0], 12, 1'000'000'000, zones, rng);
    double moved = 0, least = 0;
    for (size_t i = 1; i < sizes.size(); ++i) {
      Grow(layout, sizes[i], zones, rng);
      for (size_t k = sizes[i]; k < layout.nodes.size(); ++k) layout.nodes[k].leaving = true;
      const Quality quality = Settle(layout);
      moved += quality.moved;
      least += quality.least;
      bytes_off = std::max(bytes_off, quality.bytes_off);
      primaries_off = std::max(primaries_off, quality.primaries_off);
    }
    sum += moved / least;
    worst = std::max(worst, moved / least);
  }
  std::printf("%-20s %-6s %10.2f %10.2f %10.0f %% %12.0f %%\n", name.c_str(), zones.c_str(),
              sum / kRuns, worst, 100 * bytes_off, 100 * primaries_off);
}

double Milliseconds() { return 1000.0 * static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

void Time(const char* name, const Layout& layout) {
  constexpr int kCalls = 5;
  const double start = Milliseconds();
  for (int i = 0; i < kCalls; ++i) OrExit(NextSteps(layout, {}));
  const double planned = Milliseconds();
  const Forecast forecast = OrExit(PlanToRest(layout, {}));
  std::printf("%-32s %7.1f ms %8.0f ms %8zu\n", name, (planned - start) / kCalls,
              Milliseconds() - planned, forecast.steps.size());
}

void Large() {
  Rng rng(1);
  const auto at_rest = [&](size_t nodes, const std::string& zones) {
    return OrExit(PlanToRest(Founded(nodes, 4000, uint64_t{4000} << 30, zones, rng), {})).layout;
  };
  Time("at rest, no zones", at_rest(2000, ""));
  Time("at rest, two zones", at_rest(2000, "ab"));
  Time("at rest, unequal zones", at_rest(2000, "aabc"));
  const Layout usual = at_rest(2000, "abc");
  Time("at rest, three zones", usual);
  Layout layout = usual;
  layout.nodes[0].online = false;
  Time("one node is gone", layout);
  for (size_t i = 0; i < layout.nodes.size(); i += 3) layout.nodes[i].online = false;
  Time("a zone is gone", layout);
  for (size_t i = 0; i < layout.nodes.size(); i += 6) layout.nodes[i].since = absl::Minutes(1);
  Time("half of it only for a minute", layout);
  layout = at_rest(1000, "abc");
  Grow(layout, 2000, "abc", rng);
  Time("half of the nodes are new", layout);
}

}  // namespace
}  // namespace clusterkit::placement

int main() {
  using clusterkit::placement::Resize;
  std::printf("12 shards, 1 GB, 200 runs   moved / least          furthest from even\n");
  std::printf("%-20s %-6s %10s %10s %12s %14s\n", "nodes", "zones", "mean", "worst", "bytes",
              "primaries");
  Resize({3, 6, 4}, "");
  Resize({3, 6, 3}, "abc");
  Resize({3, 4, 5, 6}, "");
  Resize({3, 6, 7, 8}, "");
  Resize({3, 12}, "abc");
  std::printf("\n%-32s %10s %11s %8s\n", "2,000 nodes, 4,000 shards", "NextSteps", "PlanToRest",
              "steps");
  clusterkit::placement::Large();
}
