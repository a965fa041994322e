// What goes wrong, and when: a script from a seed.

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "clusterkit/sim/campaign.h"
#include "sim/campaign/draft.h"

namespace clusterkit::sim {
namespace {

constexpr int kMostShards = 8, kMostShardsOfLarge = 50;
constexpr int kMostReplicas = 3;

const std::vector<DrawnFault>& AllFaults() {
  static const auto* all = [] {
    auto* faults = new std::vector<DrawnFault>();
    for (const auto& some : {FaultsOfLinks(), FaultsOfMachines(), FaultsOfData(),
                             FaultsOfElections(), ActionsOfOperators()}) {
      faults->insert(faults->end(), some.begin(), some.end());
    }
    return faults;
  }();
  return *all;
}

void DrawShape(Draft& d, const DrawOptions& options) {
  Rng& rng = d.rng;
  d.large = options.large && rng.Chance(50);
  const int most = d.large ? kMostShardsOfLarge : std::min(kMostShards, options.most_nodes);
  d.primaries = rng.Chance(600) && !d.large ? 3 + static_cast<int>(rng.Below(3))
                                            : 1 + static_cast<int>(rng.Below(Draft::Size(most)));
  // Really large ones cost as much as hundreds of others.
  if (d.large && rng.Chance(700)) d.primaries = std::min(d.primaries, 9 + d.primaries % 8);
  d.primaries = std::min(d.primaries, most);
  // A lone voter needs nobody, and two need each other.
  if (!d.large && rng.Chance(100)) d.primaries = std::min(most, 1 + static_cast<int>(rng.Below(2)));
  d.replicas = static_cast<int>(rng.Below(Draft::Size(d.primaries * kMostReplicas + 1)));
  const int room = std::max(0, options.most_nodes - d.primaries);
  d.replicas = std::min(d.replicas, d.large ? d.primaries : room);
  if (options.safe_writes && d.replicas == 0) {
    d.replicas = 1;
    d.primaries = std::max(1, d.primaries - 1);
  }
  if (d.large || !rng.Chance(250)) return;
  d.vote_always = rng.Chance(700);
  d.witnesses = static_cast<int>(rng.Below(3));
  // The smallest cluster that survives the loss of any node.
  if (!rng.Chance(300)) return;
  d.primaries = d.replicas = d.witnesses = 1;
  d.vote_always = true;
}

// All kinds that are wanted, a few of them, or a single one.
std::vector<const DrawnFault*> DrawKinds(Draft& d, const DrawOptions& options) {
  std::vector<const DrawnFault*> kinds;
  const auto& wanted = options.kinds;
  for (const DrawnFault& fault : AllFaults()) {
    if (wanted.empty() ||
        std::find(wanted.begin(), wanted.end(), fault.kind.name) != wanted.end()) {
      kinds.push_back(&fault);
    }
  }
  if (!wanted.empty() || d.rng.Chance(300)) return kinds;
  const size_t few = d.rng.Chance(500) ? 1 : 2 + d.rng.Below(5);
  while (kinds.size() > few) {
    kinds.erase(kinds.begin() + static_cast<std::ptrdiff_t>(d.rng.Below(kinds.size())));
  }
  return kinds;
}

std::string DrawClusterLine(Draft& d, uint64_t seed, const DrawOptions& options,
                            const std::vector<const DrawnFault*>& kinds) {
  Rng& rng = d.rng;
  d.node_timeout = rng.Between(absl::Milliseconds(500), absl::Seconds(2));
  std::vector<std::string> names;
  for (const DrawnFault* fault : kinds) names.push_back(fault->kind.name);
  const auto on = [&](const char* name, uint32_t per_mille) {
    return absl::StrCat(" ", name, rng.Chance(per_mille) ? "=on" : "=off");
  };
  std::string line =
      absl::StrCat("cluster seed=", seed, " primaries=", d.primaries, " replicas=", d.replicas);
  if (d.witnesses > 0) absl::StrAppend(&line, " witnesses=", d.witnesses);
  if (d.vote_always) absl::StrAppend(&line, " voting=always");
  const std::string preloaded = on("preloaded", d.large ? 1000 : 800);
  absl::StrAppend(&line, on("uneven", 500), preloaded);
  const uint64_t drift = rng.Below(1001);
  const absl::Duration jitter = rng.Between(absl::ZeroDuration(), absl::Milliseconds(20));
  const absl::Duration latency = rng.Between(absl::Milliseconds(1), absl::Milliseconds(5));
  absl::StrAppend(&line, " node-timeout=", Draft::Ms(d.node_timeout),
                  " latency=", Draft::Ms(latency), " jitter=", Draft::Ms(jitter), " drift=", drift);
  // Otherwise no copy gets too old in the time of a run.
  if (rng.Chance(300)) {
    const absl::Duration base = rng.Between(absl::ZeroDuration(), absl::Seconds(2));
    absl::StrAppend(&line, " validity-factor=", 1 + rng.Below(3),
                    " validity-base=", Draft::Ms(base));
  }
  if (rng.Chance(400) || options.safe_writes) {
    const uint64_t min_copies = 1 + rng.Below(2);
    // A really large run with a record takes minutes.
    if (options.safe_writes || d.primaries <= 16)
      absl::StrAppend(&line, " safe-writes=on min-copies=", min_copies);
  } else if (options.use_record) {
    absl::StrAppend(&line, " use-record=on");
  }
  if (options.sparse) absl::StrAppend(&line, " max-mesh=0", seed % 3 == 0 ? "" : " max-voters=3");
  const uint64_t barrier = rng.Below(3);
  const std::string migration = on("migration", 700), coverage = on("full-coverage", 500);
  absl::StrAppend(&line, on("crash-evidence", 700), coverage, migration, " barrier=", barrier,
                  " faults=", absl::StrJoin(names, ","));
  return line;
}

// An operator can found a second cluster, by giving slots to an emptied node or by making a node
// forget the others. The epochs of two clusters have no order, so the checkers could not judge a
// node that joins the metadata of the other.
bool MaySwitch(const Draft& d, const DrawOptions& options) {
  const auto may_split = [](const FaultScript::Step& step) {
    return std::ranges::any_of(std::array{"addslots", "bind", "import", "forget"},
                               [&](const char* action) { return step.line.starts_with(action); });
  };
  return options.kinds.empty() && !options.use_record && !d.large &&
         !d.script.cluster.contains("safe-writes") &&
         std::ranges::none_of(d.script.steps, may_split);
}

// An operator turns safe writes on by a rolling restart, so the switch to metadata meets the
// faults.
void DrawSwitch(Draft& d, absl::Duration length) {
  for (const std::string& name : d.Everybody()) {
    d.at = d.rng.Between(absl::ZeroDuration(), length * 3 / 4);
    d.Now("safe-writes " + name);
    d.Now("crash " + name);
    d.After(d.Length() / 16, "restart " + name);
  }
}

void DrawSteps(Draft& d, const DrawOptions& options, const std::vector<const DrawnFault*>& kinds) {
  // Some clusters are hit all the time, others now and then.
  const absl::Duration gap = d.rng.Between(absl::Milliseconds(200), absl::Seconds(3));
  for (d.at = absl::ZeroDuration(); d.at < options.length;
       d.at += d.rng.Between(absl::Milliseconds(1), gap)) {
    kinds[d.rng.Below(kinds.size())]->strike(d);
  }
  auto& steps = d.script.steps;
  if (d.rng.Chance(250)) {
    const absl::Duration quiet = d.rng.Between(absl::ZeroDuration(), options.length);
    std::erase_if(steps, [&](const auto& step) { return step.at >= quiet; });
    steps.push_back({quiet, "settle"});
  } else if (MaySwitch(d, options) && d.rng.Chance(200)) {
    DrawSwitch(d, options.length);
  }
  std::stable_sort(steps.begin(), steps.end(),
                   [](const auto& a, const auto& b) { return a.at < b.at; });
}

}  // namespace

const std::vector<FaultKind>& FaultKinds() {
  static const auto* kinds = [] {
    auto* all = new std::vector<FaultKind>();
    for (const DrawnFault& fault : AllFaults()) all->push_back(fault.kind);
    return all;
  }();
  return *kinds;
}

FaultScript DrawScript(uint64_t seed, const DrawOptions& options) {
  Draft draft(seed);
  DrawShape(draft, options);
  const std::vector<const DrawnFault*> kinds = DrawKinds(draft, options);
  draft.script.cluster = DrawClusterLine(draft, seed, options, kinds);
  DrawSteps(draft, options, kinds);
  return std::move(draft.script);
}

}  // namespace clusterkit::sim
