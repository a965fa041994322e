// The dry run: carries the steps of placement out on a copy of the layout.

#include <algorithm>
#include <cstdint>
#include <limits>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "controller/placement/draft_layout.h"
#include "controller/placement/plan.h"

namespace clusterkit::placement {
namespace {

// Each round costs a whole plan. Above so many shards, rounds are therefore not limited to a few
// moves, which changes the order of the steps but hardly their number.
constexpr size_t kMostShardsInSmallRounds = 100;

// REQUIRES: the layout is valid.
class Rehearsal {
 public:
  explicit Rehearsal(Layout& layout) : layout_(layout) {
    for (Member& node : layout.nodes) {
      if (!node.online) continue;
      node.since = absl::InfiniteDuration();
      online_.insert(node.id);
    }
    for (size_t i = 0; i < layout.shards.size(); ++i) index_[layout.shards[i].id] = i;
    for (const auto& [id, i] : index_) EndStepsUnderWay(layout.shards[i]);
  }

  void CarryOut(const Step& step) {
    Shard& shard = layout_.shards[index_[step.shard]];
    if (const auto* add = std::get_if<AddCopy>(&step.action)) {
      shard.copies.push_back({add->node});
      shard.outgoing = add->replaces;
      uint64_t& free = std::ranges::find(layout_.nodes, add->node, &Member::id)->free_bytes;
      if (free != UINT64_MAX) free -= std::min(free, shard.bytes);
    } else if (const auto* remove = std::get_if<RemoveCopy>(&step.action)) {
      std::erase_if(shard.copies, [&](const Copy& copy) { return copy.node == remove->node; });
    } else if (const auto* handover = std::get_if<HandOver>(&step.action)) {
      shard.primary = handover->node;
    } else if (const auto* split = std::get_if<Split>(&step.action)) {
      Shard half{.id = split->new_shard, .primary = split->nodes.front()};
      for (const NodeId& node : split->nodes) half.copies.push_back({node});
      Halve(shard, half);
      index_[half.id] = layout_.shards.size();
      layout_.shards.push_back(std::move(half));
    }
  }

 private:
  static void Halve(Shard& source, Shard& target) {
    const SlotSet moved =
        UpperSlots(source.slots, (source.slots.Count() - target.slots.Count()) / 2);
    source.slots.Remove(moved);
    target.slots.Add(moved);
    const uint64_t bytes = source.bytes + target.bytes;
    target.bytes = bytes / 2;
    source.bytes = bytes - target.bytes;
    source.load = target.load = (source.load + target.load) / 2;
  }

  void EndStepsUnderWay(Shard& shard) {
    std::ranges::sort(shard.copies, {}, &Copy::node);
    for (const Copy& copy : shard.copies) {
      if (copy.state != Copy::State::kInSync || !online_.contains(copy.node)) continue;
      if (copy.node == shard.successor || !online_.contains(shard.primary))
        shard.primary = copy.node;
    }
    shard.successor.reset();
    if (shard.split_from) Halve(layout_.shards[index_[*shard.split_from]], shard);
    shard.split_from.reset();
    if (!online_.contains(shard.primary)) return;
    for (Copy& copy : shard.copies) {
      if (online_.contains(copy.node)) copy.state = Copy::State::kInSync;
    }
  }

  Layout& layout_;
  absl::btree_set<NodeId> online_;
  absl::btree_map<ShardId, size_t> index_;
};

}  // namespace

absl::StatusOr<Forecast> PlanToRest(const Layout& layout, const Policy& policy) {
  if (const auto draft = DraftLayout::Make(layout, policy); !draft.ok()) return draft.status();
  Forecast forecast{.layout = layout};
  Rehearsal rehearsal(forecast.layout);
  Policy rehearsed = policy;
  rehearsed.paused = false;
  // The loop ends for the reason that placement_board.h gives.
  while (true) {
    if (forecast.layout.shards.size() > kMostShardsInSmallRounds) {
      rehearsed.max_moves = rehearsed.max_moves_per_node = rehearsed.max_handovers =
          std::numeric_limits<int>::max();
    }
    absl::StatusOr<Plan> plan = NextSteps(forecast.layout, rehearsed);
    if (!plan.ok()) return plan.status();
    if (plan->steps.empty()) {
      forecast.findings = std::move(plan->findings);
      break;
    }
    for (Step& step : plan->steps) {
      rehearsal.CarryOut(step);
      forecast.bytes += std::min(step.bytes, std::numeric_limits<uint64_t>::max() - forecast.bytes);
      forecast.steps.push_back(std::move(step));
    }
  }
  if (policy.bytes_per_second > 0) {
    forecast.least_time = absl::Seconds(static_cast<double>(forecast.bytes) /
                                        static_cast<double>(policy.bytes_per_second));
  }
  return forecast;
}

}  // namespace clusterkit::placement
