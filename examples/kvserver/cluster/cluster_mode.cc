#include "kvserver/cluster/cluster_mode.h"

#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvserver/server/files_found.h"
#include "kvserver/server/log.h"
#include "kvserver/server/private_files.h"

namespace kv {
namespace {

// A peer tells its mode one round trip after the link to it is up.
constexpr int64_t kModeHeardMs = 1000;
// By then a new node, which begins with safe writes, has taken the mode of its cluster.
constexpr int64_t kModeSettledMs = 5000;

std::string ModeFile(const Config& config) { return config.cluster_config_file + ".safe-writes"; }

bool IsInTouch(const clusterkit::NodeView& node) {
  return node.linked && node.health == clusterkit::Health::kOnline;
}

constexpr const char* kWayOut =
    " Start what is missing, or run CLUSTER OVERRULE-DATA-GUARD here to go on with this node's "
    "data, which can lose writes.";

std::vector<clusterkit::NodeId> AbsentFrom(const clusterkit::ClusterView& view,
                                           const clusterkit::ShardId& shard) {
  std::vector<clusterkit::NodeId> absent;
  for (const auto& member : view.nodes()) {
    if (member->shard == shard && !IsInTouch(*member)) absent.push_back(member->id);
  }
  return absent;
}

std::string NamesOf(const clusterkit::ClusterView& view,
                    const std::vector<clusterkit::NodeId>& ids) {
  return absl::StrJoin(ids, " and ", [&](std::string* text, const clusterkit::NodeId& id) {
    absl::StrAppend(text, "node ", id.ToHex());
    if (const clusterkit::NodeView* node = view.Find(id))
      absl::StrAppend(text, " at ", node->client.host, ":", node->client.port);
  });
}

bool MostVotersHaveSafeWrites(const clusterkit::ClusterView& view) {
  const auto has_them = [&](const clusterkit::NodeId& id) { return view.Find(id)->safe_writes; };
  return std::ranges::count_if(view.voters(), has_them) >= view.Quorum();
}

}  // namespace

absl::Status ClusterMode::Load() {
  const bool is_new = StampOfFile(config_.cluster_config_file).value_or(FileStamp()).size == 0;
  config_.cluster_has_safe_writes = config_.cluster_bus == ClusterBus::kClusterkit &&
                                    (is_new || StampOfFile(ModeFile(config_)).has_value());
  return Store();
}

absl::Status ClusterMode::Store() {
  const bool safe = config_.safe_writes_in_force() != SafeWritesMode::kNo;
  config_.cluster_has_safe_writes = safe;
  const std::string path = ModeFile(config_);
  if (StampOfFile(path).has_value() == safe) return absl::OkStatus();
  if (safe) return WriteDurably(path, "");
  unlink(path.c_str());
  return SyncDirectoryOf(path);
}

bool ClusterMode::Follow(const clusterkit::ClusterView& view, int64_t now_ms) {
  if (config_.safe_writes != SafeWritesMode::kAuto || config_.cluster_bus == ClusterBus::kRedis)
    return false;
  // The slots of the other primaries, by their mode.
  int with = 0;
  int without = 0;
  for (const clusterkit::NodeView* owner : view.slot_owners()) {
    if (owner == &view.self() || !IsInTouch(*owner)) continue;
    (owner->safe_writes ? with : without) += owner->slot_count;
  }
  const clusterkit::NodeView& self = view.self();
  // A cluster that has begun with safe writes has metadata. There only an operator ends them for
  // a primary whose shard has them.
  const bool has_metadata = view.record() != nullptr;
  bool changes = false;
  int64_t wait_ms = 0;
  if (config_.cluster_has_safe_writes) {
    const bool lacks_them =
        view.copies().state == clusterkit::ShardCopies::State::kOff && !view.data_missing();
    const bool yields = self.slot_count == 0 ? with == 0 : lacks_them && without > with;
    changes = without > 0 && (!has_metadata || yields);
    wait_ms = kModeHeardMs;
  } else if (has_metadata) {
    changes = with > without;
    if (with <= without + self.slot_count || !MostVotersHaveSafeWrites(view))
      wait_ms = kModeSettledMs;
  } else {
    changes = view.node_count() == 1 && self.slot_count == 0;
  }
  if (changes && now_ms - outvoted_since_ms_.value_or(now_ms) < wait_ms) {
    outvoted_since_ms_ = outvoted_since_ms_.value_or(now_ms);
    return false;
  }
  outvoted_since_ms_.reset();
  if (!changes) return false;
  const bool safe = !config_.cluster_has_safe_writes;
  config_.cluster_has_safe_writes = safe;
  Log(LogLevel::kWarning, safe ? "This node has safe writes from now on."
                               : "This cluster runs without safe writes, so this node does too. "
                                 "A failover can lose acknowledged writes.");
  return true;
}

std::string GoOnIfAllCopiesAreLost(clusterkit::Node& node) {
  using Shard = clusterkit::RecoveryPlan::Shard;
  const auto view = node.view();
  const absl::StatusOr<clusterkit::RecoveryPlan> plan = node.PlanRecovery();
  if (!plan.ok()) return {};
  const auto own = std::ranges::find(plan->shards, view->self().shard, &Shard::id);
  if (own == plan->shards.end()) return {};
  if (!plan->lost_voters.empty()) {
    return absl::StrCat("This shard waits for a majority of the voters. Start ",
                        NamesOf(*view, plan->lost_voters),
                        ". If they are gone for good, run CLUSTER FORGET for one of them here, and "
                        "then CLUSTER OVERRULE-DATA-GUARD, which can lose writes.");
  }
  if (const auto absent = AbsentFrom(*view, own->id); !absent.empty()) {
    return absl::StrCat("This shard has no in-sync copy, and waits for ", NamesOf(*view, absent),
                        ", whose data may be newer.", kWayOut);
  }
  // Where no node has even an old copy, the primary goes on, because it may have loaded a backup.
  if (!own->all_data) {
    // A recovery chooses among the old copies, and it covers all lost shards at once.
    std::vector<clusterkit::NodeId> absent;
    for (const Shard& shard : plan->shards) absent.append_range(AbsentFrom(*view, shard.id));
    if (!absent.empty()) {
      return absl::StrCat("This shard has no in-sync copy, and waits for ", NamesOf(*view, absent),
                          ", because all lost shards are recovered together.", kWayOut);
    }
    for (const Shard& shard : plan->shards) {
      if (view->PrimaryOf(shard.id) == nullptr) {
        return absl::StrCat(
            "This shard has no in-sync copy, and is not recovered while another lost shard has no "
            "primary.",
            kWayOut);
      }
      if (shard.all_data) return {};  // Its primary is about to go on.
    }
  }
  if (!(own->all_data ? node.OverruleDataGuard() : node.Recover(*plan)).ok()) return {};
  Log(LogLevel::kWarning,
      "All nodes of this shard have restarted without their latest writes, so the shard goes on "
      "with the newest data that is left. With appendonly yes, a crash loses nothing.");
  return {};
}

}  // namespace kv
