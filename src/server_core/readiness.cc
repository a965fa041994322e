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

void Readiness::Tick(const Service& service, const ClusterView& view, bool ready, Instant now) {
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
  return std::ranges::any_of(report.shards, [&](const ServiceReport::Shard& shard) {
    const auto left = left_at_.find(shard.placed.id);
    return !shard.placed.slots.Empty() && shard.placed.copies.size() <= kMaxCopies &&
           HasCopy(shard.placed, self, placement::Copy::State::kBehind) &&
           (left == left_at_.end() || now >= left->second + health::kGraceOfReadiness);
  });
}

}  // namespace clusterkit
