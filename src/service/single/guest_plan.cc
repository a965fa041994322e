#include "service/single/guest_plan.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "model/guest.h"
#include "model/zone.h"

namespace clusterkit {
namespace {

// A guest opens its store and joins within this time.
constexpr absl::Duration kShortestTurn = absl::Seconds(3);

bool CanFollow(const NodeView& node) { return node.health == Health::kOnline && !CannotDial(node); }

// The replicas of a primary that is away have no link either, but they will follow its successor.
bool IsStuck(const ClusterView& view, const NodeView& node) {
  if (!node.details.metadata.contains(kNotReplicatingKey)) return false;
  const NodeView* primary = view.PrimaryOf(node.shard);
  return primary != nullptr && primary->id != node.id && primary->health == Health::kOnline;
}

bool HoldsLastingCopy(const ClusterView& view, const NodeView& node) {
  return CanFollow(node) && !node.details.metadata.contains(kGuestLeavesKey) &&
         !IsStuck(view, node);
}

bool ShareZone(const NodeView& a, const NodeView& b) {
  const std::string zone = ZoneKey(a.details);
  // A host without a zone is a zone of its own.
  return zone == ZoneKey(b.details) && (!zone.empty() || a.bus.host == b.bus.host);
}

// Such a node is about to replicate the shard with the fewest copies.
bool SeeksPlace(const NodeView& node) {
  return node.health == Health::kOnline && node.role == Role::kPrimary && node.slot_count == 0 &&
         node.voting != Voting::kWitness;
}

}  // namespace

std::vector<NodeId> RankHosts(const ClusterView& view, const ShardId& shard) {
  std::vector<const NodeView*> copies;
  std::set<NodeId> taken;
  for (const auto& node : view.nodes()) {
    if (node->shard == shard && HoldsLastingCopy(view, *node)) copies.push_back(node.get());
    if (node->health == Health::kOnline && IsGuest(*node)) taken.insert(ProcessOf(*node));
  }
  std::vector<std::tuple<int64_t, int64_t, bool, ShardId, bool, NodeId>> ranks;
  for (const auto& node : view.nodes()) {
    if (!CanFollow(*node) || node->shard == shard || IsGuest(*node) ||
        node->voting == Voting::kWitness || SeeksPlace(*node) || taken.contains(node->id)) {
      continue;
    }
    const auto in_zone = [&](const NodeView* copy) { return ShareZone(*copy, *node); };
    const auto on_host = [&](const NodeView* copy) { return copy->bus.host == node->bus.host; };
    ranks.emplace_back(std::ranges::count_if(copies, in_zone),
                       std::ranges::count_if(copies, on_host), node->shard < shard, node->shard,
                       node->role == Role::kPrimary, node->id);
  }
  std::ranges::sort(ranks);
  std::vector<NodeId> hosts;
  hosts.reserve(ranks.size());
  for (const auto& rank : ranks) hosts.push_back(std::get<NodeId>(rank));
  return hosts;
}

bool IsSurplus(const ClusterView& view, const CopySet& in_sync, int copies) {
  const NodeView& self = view.self();
  if (view.PrimaryOf(self.shard) == nullptr) return true;
  if (in_sync.open()) return false;
  std::set<NodeId> others;
  for (const NodeView* node : view.shard_nodes()) {
    if (node->id == self.id || node->shard != self.shard) continue;
    if (!HoldsLastingCopy(view, *node) || !in_sync.AdmitsCopyAt(node->id)) continue;
    if (node->id == ProcessOf(self)) return true;
    // Two guests must not each leave for the sake of the other.
    if (IsGuest(*node) && node->id > self.id && in_sync.AdmitsCopyAt(self.id)) continue;
    others.insert(ProcessOf(*node));
  }
  return std::cmp_greater_equal(others.size(), copies);
}

absl::Duration GuestPlan::TurnLength(const GuestPolicy& policy) {
  return std::max(policy.node_timeout, kShortestTurn);
}

void GuestPlan::Look(const ClusterView& view, const GuestPolicy& policy, Instant now) {
  std::map<ShardId, Shortage> seen;
  for (const NodeView* owner : view.slot_owners()) seen[owner->shard] = {{}, {}, now, now};
  for (const auto& node : view.nodes()) {
    const auto shard = seen.find(node->shard);
    if (shard == seen.end() || !HoldsLastingCopy(view, *node)) continue;
    shard->second.processes.insert(ProcessOf(*node));
    if (!IsGuest(*node)) shard->second.ordinary.insert(node->id);
  }
  std::erase_if(seen, [&](const auto& entry) {
    return std::cmp_greater_equal(entry.second.processes.size(), policy.copies);
  });
  for (auto& [shard, shortage] : seen) {
    const bool unwritable = std::cmp_less(shortage.processes.size(), policy.min_copies);
    if (unwritable) shortage.unwritable_since = now;
    const auto found = shortages_.find(shard);
    if (found == shortages_.end()) continue;
    const Shortage& before = found->second;
    if (shortage.processes == before.processes) shortage.changed = before.changed;
    // When a node has returned, those that are still away may have gone only a moment ago.
    if (std::ranges::includes(before.ordinary, shortage.ordinary)) shortage.since = before.since;
    if (unwritable) shortage.unwritable_since = before.unwritable_since.value_or(now);
  }
  shortages_ = std::move(seen);
}

GuestPlan::Decision GuestPlan::Advance(const ClusterView& view, const GuestPolicy& policy,
                                       Instant now) {
  if (!pace_.Due(view.node_count(), now)) return {};
  if (shortages_.empty() && std::exchange(version_, view.version()) == view.version()) return {};
  Look(view, policy, now);
  // Shards that take no writes have the first choice.
  std::vector<std::tuple<bool, ShardId, Instant>> due;
  for (const auto& [shard, shortage] : shortages_) {
    Instant from = shortage.since + std::max(policy.replace_after, policy.node_timeout);
    if (shortage.unwritable_since) {
      from = std::min(from, *shortage.unwritable_since + policy.node_timeout);
    }
    // Only a primary can fill a copy.
    if (now < from || view.PrimaryOf(shard)->health != Health::kOnline) continue;
    due.emplace_back(!shortage.unwritable_since, shard, std::max(from, shortage.changed));
  }
  std::ranges::sort(due);
  const bool newcomer =
      std::ranges::any_of(view.nodes(), [](const auto& node) { return SeeksPlace(*node); });
  Decision decision;
  std::set<NodeId> chosen;
  for (const auto& [writable, shard, from] : due) {
    std::vector<NodeId> hosts = RankHosts(view, shard);
    std::stable_partition(hosts.begin(), hosts.end(),
                          [&](const NodeId& id) { return !chosen.contains(id); });
    if (!hosts.empty()) chosen.insert(hosts.front());
    const auto own = std::ranges::find(hosts, view.self().id);
    const int64_t turn = (own - hosts.begin()) + (newcomer ? 1 : 0);
    if (now < from + turn * TurnLength(policy)) continue;
    if (own != hosts.end() && !decision.host) decision.host = shard;
    if (view.PrimaryOf(shard) == &view.self()) {
      decision.unmended = static_cast<int>(shortages_.at(shard).processes.size());
    }
  }
  return decision;
}

}  // namespace clusterkit
