#include "server_core/readiness.h"

#include <algorithm>
#include <utility>

#include "engine/health/thresholds.h"

namespace clusterkit {
namespace {

bool HasCopy(const placement::Shard& shard, const NodeId& node, placement::Copy::State state) {
  return std::ranges::contains(shard.copies, placement::Copy{node, state});
}

}  // namespace

bool Readiness::IsAwaited(const ServiceReport& report, const ClusterView& view) {
  using State = placement::Copy::State;
  if (!report.many_shards || view.self().voting == Voting::kWitness) return false;
  if (view.record() == nullptr || report.shards.empty()) return true;
  const NodeId& self = view.self().id;
  if (!began_empty_) {
    began_empty_ = std::ranges::none_of(report.shards, [&](const ServiceReport::Shard& shard) {
      return HasCopy(shard.placed, self, State::kInSync) ||
             HasCopy(shard.placed, self, State::kBehind);
    });
  }
  // A newcomer takes each member for online until it has tried to reach that member.
  const auto runs = [&](const NodeId& id) {
    const NodeView* node = view.Find(id);
    return node != nullptr && node->health == Health::kOnline && node->linked;
  };
  const auto is_complete = [&](const placement::Copy& copy) {
    return runs(copy.node) &&
           (copy.state != State::kFilling || std::ranges::contains(report.far_nodes, copy.node));
  };
  const auto awaits_copy = [&](const ServiceReport::Shard& shard) {
    const auto& copies = shard.placed.copies;
    const auto own = std::ranges::find(copies, self, &placement::Copy::node);
    return !shard.placed.slots.Empty() &&
           std::ranges::count_if(copies, is_complete) < report.policy.copies &&
           (own != copies.end() ? !is_complete(*own) : *began_empty_);
  };
  if (std::ranges::any_of(report.shards, awaits_copy)) return true;
  const std::vector<NodeId>& voters = view.record()->voters;
  const auto running = static_cast<size_t>(std::ranges::count_if(voters, runs));
  return *began_empty_ && !std::ranges::contains(voters, self) && running < voters.size() &&
         running <= voters.size() / 2 + 1;
}

void Readiness::Tick(const Service& service, const ClusterView& view, bool ready, Instant now) {
  if (awaited_ && ready) awaited_ = IsAwaited(service.Report(), view);
  if (ready) ready_at_ = std::min(ready_at_, now);
  // Just after a restart, the sets may still name this node for what its last process had.
  if (now < ready_at_ + health::kGraceOfReadiness ||
      std::exchange(version_, view.version()) == view.version())
    return;
  const std::map<ShardId, Instant> before = std::exchange(left_at_, {});
  for (const placement::Shard& shard : service.shards()) {
    if (HasCopy(shard, view.self().id, placement::Copy::State::kInSync)) {
      left_at_[shard.id] = Instant::InfiniteFuture();
    } else if (const auto known = before.find(shard.id); known != before.end()) {
      left_at_[shard.id] = std::min(known->second, now);
    }
  }
}

bool Readiness::IsBehind(const ServiceReport& report, const NodeId& self, Instant now) const {
  if (awaited_ && report.many_shards) return true;
  return std::ranges::any_of(report.shards, [&](const ServiceReport::Shard& shard) {
    const auto left = left_at_.find(shard.placed.id);
    return !shard.placed.slots.Empty() && shard.placed.copies.size() <= kMaxCopies &&
           HasCopy(shard.placed, self, placement::Copy::State::kBehind) &&
           (left == left_at_.end() || now >= left->second + health::kGraceOfReadiness);
  });
}

}  // namespace clusterkit
