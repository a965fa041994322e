#include "server/core/readiness.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "health/thresholds.h"

namespace clusterkit {
namespace {

bool HasCopy(const placement::Shard& shard, const NodeId& node, placement::Copy::State state) {
  return std::ranges::contains(shard.copies, placement::Copy{node, state});
}

}  // namespace

bool Readiness::IsAwaited(const ServiceReport& report, const Node& node, Instant now) {
  using State = placement::Copy::State;
  const std::shared_ptr<const ClusterView> latest = node.view();
  const ClusterView& view = *latest;
  if (view.self().voting == Voting::kWitness) return false;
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
    const NodeView* other = view.Find(id);
    return other != nullptr && other->health == Health::kOnline && other->linked;
  };
  // A node that restarts amid its refill is still needed, if no other can take its place. A node
  // that placement sends nothing has its share, and waits only while placement is paused.
  const auto is_filling = [&](const ServiceReport::Shard& shard) {
    return HasCopy(shard.placed, self, State::kFilling);
  };
  if (!filled_at_ || report.policy.paused || std::ranges::any_of(report.shards, is_filling))
    filled_at_ = now;
  const auto can_hold = [&](const auto& other) {
    return other->id != self && other->voting != Voting::kWitness && runs(other->id);
  };
  const bool is_needed =
      *began_empty_ || (now - *filled_at_ < 2 * node.options().node_timeout &&
                        std::ranges::count_if(view.nodes(), can_hold) < report.policy.copies);
  const auto is_complete = [&](const placement::Copy& copy) {
    return runs(copy.node) &&
           (copy.state != State::kFilling || std::ranges::contains(report.far_nodes, copy.node));
  };
  const auto awaits_copy = [&](const ServiceReport::Shard& shard) {
    const auto& copies = shard.placed.copies;
    const auto own = std::ranges::find(copies, self, &placement::Copy::node);
    return !shard.placed.slots.Empty() &&
           std::ranges::count_if(copies, is_complete) < report.policy.copies &&
           (own != copies.end() ? !is_complete(*own) : is_needed);
  };
  if (std::ranges::any_of(report.shards, awaits_copy)) return true;
  // A failed voter may keep its seat for the sake of its zone, so the wait for a vote has an end.
  constexpr int kTimeoutsForVote = 4;
  has_copies_since_ = has_copies_since_.value_or(now);
  if (now - *has_copies_since_ >= kTimeoutsForVote * node.options().node_timeout) return false;
  const std::vector<NodeId>& voters = view.record()->voters;
  const auto running = static_cast<size_t>(std::ranges::count_if(voters, runs));
  return *began_empty_ && !std::ranges::contains(voters, self) && running < voters.size() &&
         running <= voters.size() / 2 + 1;
}

void Readiness::Tick(const Service& service, const Node& node, bool ready, Instant now) {
  const std::shared_ptr<const ClusterView> latest = node.view();
  const ClusterView& view = *latest;
  if (awaited_ && ready) awaited_ = IsAwaited(service.Report(), node, now);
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
  if (awaited_) return true;
  return std::ranges::any_of(report.shards, [&](const ServiceReport::Shard& shard) {
    const auto left = left_at_.find(shard.placed.id);
    return !shard.placed.slots.Empty() && shard.placed.copies.size() <= kMaxCopies &&
           HasCopy(shard.placed, self, placement::Copy::State::kBehind) &&
           (left == left_at_.end() || now >= left->second + health::kGraceOfReadiness);
  });
}

}  // namespace clusterkit
