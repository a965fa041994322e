// Clusters with many shards grow, shrink and lose machines amid random faults, with no operator.
// CLUSTERKIT_SEEDS=A-B chooses other seeds than the usual ones.

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "service/hosting_nodes.h"
#include "support/catch.h"
#include "support/seeds.h"

namespace clusterkit::hosting_test {
namespace {

// With these a successor serves for seconds while its predecessor still has a lease.
Options NodeOptions(uint64_t seed) {
  Options options = Options::Loopback();
  if (seed % 5 < 3) return options;
  options.quick_detection = true;
  options.node_timeout = absl::Seconds(3);
  return options;
}

class Storm {
 public:
  explicit Storm(uint64_t seed)
      : on_disk_(seed % 4 != 0),
        fleet_({seed,
                3 + static_cast<int>(seed / 4 % 3),
                1 + static_cast<int>(seed / 12 % 4),
                on_disk_,
                {.shards = 2 + static_cast<int>(seed % 7), .replace_after = absl::Seconds(3)},
                NodeOptions(seed),
                ReadMode::kAuto,
                /*sync_threads=*/seed % 3 == 0 ? 32 : 1,
                /*apply_threads=*/seed / 2 % 2 == 0 ? 1 : 2}) {
    cluster_.SetDefaultFaults(
        {.latency = absl::Milliseconds(1), .jitter = absl::Milliseconds(rng_.Below(5))});
    cluster_.AddEventSink([this](const sim::Cluster::TracedEvent& traced) {
      const auto* departed = std::get_if<Departed>(&traced.event);
      if (departed != nullptr && departed->kind == Departure::kLeave && departed->status.ok())
        gone_.insert(traced.node);
    });
  }

  // Returns what is wrong.
  std::string Run() {
    if (!fleet_.Serves(absl::Seconds(20))) return "the cluster does not form";
    for (int i = 0; i < 14; ++i) {
      Strike();
      Pass(rng_.Between(absl::Milliseconds(1), absl::Milliseconds(rng_.Chance(400) ? 100 : 2000)));
    }
    Do("", "calm");
    Mend();
    // A leave may still succeed.
    Pass(std::max(leaves_until_ - cluster_.now(), absl::ZeroDuration()));
    if (std::string wrong = fleet_.Settle(); !wrong.empty()) return wrong;
    return std::string(fleet_.CheckHistories().message());
  }

 private:
  void Do(const Name& name, const char* what) { fleet_.Trace(name, absl::StrCat("# ", what)); }
  void Pass(absl::Duration time) {
    cluster_.Advance(time);
    for (const Name& name : gone_) cluster_.Crash(name);
  }
  std::vector<Name> Present() const {
    std::vector<Name> names = cluster_.names();
    std::erase_if(names, [this](const Name& name) { return gone_.contains(name); });
    return names;
  }
  void Mend() {
    cluster_.Heal();
    for (const Name& name : Present()) {
      cluster_.SetDiskFaults(name, {});
      fleet_.volume(name).syncs_hang = false;
      if (cluster_.Paused(name)) cluster_.Resume(name);
      if (!cluster_.Running(name)) cluster_.Restart(name).IgnoreError();
    }
  }

  // One more loss needs no operator: no voter and no in-sync set is left with an earlier one.
  bool MayLose() {
    std::set<NodeId> present;
    for (const Name& name : Present()) present.insert(cluster_.IdOf(name));
    for (const NodeId& id : lost_) present.erase(id);
    const auto has_healed = [&](const Name& name) {
      if (!cluster_.Running(name)) return on_disk_;
      const auto view = cluster_.node(name).view();
      if (view->record() == nullptr || view->voters().size() < 3) return false;
      if (!on_disk_ && !fleet_.service(name).status().ready) return false;
      for (const placement::Shard& shard : fleet_.service(name).shards()) {
        for (const placement::Copy& copy : shard.copies) {
          if (copy.state == placement::Copy::State::kInSync && !present.contains(copy.node))
            return false;
        }
      }
      return std::ranges::includes(present, view->voters());
    };
    const std::vector<Name> names = Present();
    return cluster_.now() >= leaves_until_ && !fleet_.Running().empty() &&
           std::ranges::all_of(names, has_healed);
  }

  void Strike() {
    const std::vector<Name> present = Present();
    const Name& name = present[rng_.Below(present.size())];
    const bool awake = cluster_.Running(name) && !cluster_.Paused(name);
    const uint64_t fault = rng_.Below(20);
    if (fault < 4) {
      Do("", "mend");
      Mend();
    } else if (fault < 7) {
      if (present.size() < 7) Do(fleet_.Add(), "joins");
    } else if (fault < 12) {
      Disturb(name, awake);
    } else if (fault < 15) {
      if (!awake || !(on_disk_ || MayLose())) return;
      Do(name, "crashes");
      cluster_.Crash(name, /*lose_unsynced=*/true, /*host_gone=*/rng_.Chance(300));
    } else if (fault < 16) {
      if (!on_disk_) return;
      Do(name, "loses its zone");
      const std::string zone = fleet_.ZoneOf(std::stoi(name.substr(1)));
      for (const Name& other : present) {
        if (fleet_.ZoneOf(std::stoi(other.substr(1))) == zone) cluster_.Crash(other, true, true);
      }
    } else if (MayLose()) {
      Lose(name, awake, /*for_good=*/present.size() > 3);
    }
  }

  void Disturb(const Name& name, bool awake) {
    const uint64_t fault = rng_.Below(6);
    if (fault == 0 && awake) {
      Do(name, "pauses");
      cluster_.Pause(name);
    } else if (fault == 1) {
      Do(name, "has a slow disk");
      cluster_.SetDiskFaults(name, {.sync_latency = absl::Milliseconds(rng_.Below(700))});
    } else if (fault == 2) {
      Do(name, "has hung syncs");
      fleet_.volume(name).syncs_hang = true;
    } else if (fault == 3) {
      Do(name, "is cut from one node");
      const std::vector<Name> present = Present();
      const Name& other = present[rng_.Below(present.size())];
      if (other != name) cluster_.SetFaults(name, other, {.cut = true});
    } else {
      std::vector<Name> side = Present();
      std::erase_if(side, [&](const Name& other) { return other != name && rng_.Chance(700); });
      for (const Name& other : side) Do(other, "is partitioned");
      cluster_.Partition({side});
    }
  }

  void Lose(const Name& name, bool awake, bool for_good) {
    const uint64_t how = for_good ? rng_.Below(3) : 0;
    if (how == 2) {
      if (!awake) return;
      Do(name, "leaves");
      cluster_.node(name).Leave(absl::Seconds(3)).IgnoreError();
      leaves_until_ = cluster_.now() + absl::Seconds(4);
      return;
    }
    Do(name, how == 0 ? "loses its disk" : "is gone");
    lost_.insert(cluster_.IdOf(name));
    cluster_.Crash(name, /*lose_unsynced=*/true, /*host_gone=*/rng_.Chance(500));
    fleet_.Wipe(name);
    if (how == 1) gone_.insert(name);
  }

  const bool on_disk_;
  std::set<Name> gone_;
  std::set<NodeId> lost_;
  Instant leaves_until_;
  Fleet fleet_;
  sim::Cluster& cluster_ = fleet_.cluster;
  Rng& rng_ = fleet_.rng;
};

TEST_CASE("many shards stay linearizable under faults, and come to rest well placed") {
  const SeedRange seeds = SeedsToRun(7);
  for (uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    INFO("repeat with CLUSTERKIT_TRACE=1 CLUSTERKIT_SEEDS=" << seed << "-" << seed);
    CHECK(Storm(seed).Run() == kFine);
  }
}

}  // namespace
}  // namespace clusterkit::hosting_test
