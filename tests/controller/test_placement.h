// A cluster on paper for the tests of placement: it carries steps out as placement.h says.

#ifndef CLUSTERKIT_TESTS_CONTROLLER_TEST_PLACEMENT_H_
#define CLUSTERKIT_TESTS_CONTROLLER_TEST_PLACEMENT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "controller/placement/plan.h"

namespace clusterkit::placement::paper {

inline constexpr uint64_t kMiB = uint64_t{1} << 20;
using State = Copy::State;

// The id of Layout::nodes[number]. It reads 00030000... for 3.
template <typename Id = NodeId>
Id Numbered(size_t number) {
  Id id;
  id.bytes[0] = static_cast<uint8_t>(number >> 8);
  id.bytes[1] = static_cast<uint8_t>(number);
  return id;
}
inline size_t NumberOf(const NodeId& id) { return size_t{id.bytes[0]} << 8 | id.bytes[1]; }

inline bool Holds(const Shard& shard, size_t node) {
  for (const Copy& copy : shard.copies) {
    if (NumberOf(copy.node) == node) return true;
  }
  return false;
}

struct PaperCluster : Layout {
  // A node for each letter, which is its zone. A dot is a node without a zone.
  void Join(const std::string& zones, int capacity = 100) {
    for (const char zone : zones) {
      nodes.push_back({.id = Numbered(nodes.size()),
                       .zone = zone == '.' ? "" : std::string(1, zone),
                       .capacity = capacity});
    }
  }

  // A shard with 1,024 slots. The first holder is its primary.
  void Found(const std::vector<size_t>& holders, uint64_t bytes = 0) {
    const auto first = static_cast<uint16_t>(shards.size() % 16 * 1024);
    Shard shard{.id = Numbered<ShardId>(shards.size()),
                .slots = SlotSet::Of({{first}, {static_cast<uint16_t>(first + 1023)}}),
                .bytes = bytes,
                .primary = Numbered(holders[0])};
    for (const size_t holder : holders) shard.copies.push_back({Numbered(holder)});
    shards.push_back(shard);
  }

  void SetOnline(size_t node, bool online, absl::Duration since) {
    nodes[node].online = online;
    nodes[node].since = since;
    for (Shard& shard : shards) {
      if (shard.successor && !Online(*shard.successor)) shard.successor.reset();
      for (const Copy& copy : shard.copies) {
        if (!Online(shard.primary) && Lives(copy)) shard.primary = copy.node;
      }
    }
  }

  bool Online(const NodeId& node) const { return nodes[NumberOf(node)].online; }
  bool Lives(const Copy& copy) const { return copy.state == State::kInSync && Online(copy.node); }
  int Living(const Shard& shard) const {
    int living = 0;
    for (const Copy& copy : shard.copies) living += Lives(copy) ? 1 : 0;
    return living;
  }
  int CopiesOn(size_t node) const {
    int copies = 0;
    for (const Shard& shard : shards) copies += Holds(shard, node) ? 1 : 0;
    return copies;
  }
  int PrimariesOn(size_t node) const {
    int primaries = 0;
    for (const Shard& shard : shards) primaries += NumberOf(shard.primary) == node ? 1 : 0;
    return primaries;
  }
  uint64_t BytesOn(size_t node) const {
    uint64_t bytes = 0;
    for (const Shard& shard : shards) bytes += Holds(shard, node) ? shard.bytes : 0;
    return bytes;
  }
  Shard& Find(const ShardId& id) {
    for (Shard& shard : shards) {
      if (shard.id == id) return shard;
    }
    throw std::runtime_error("a step names an unknown shard");
  }

  Plan Ask() const {
    absl::StatusOr<Plan> plan = NextSteps(*this, policy);
    if (!plan.ok()) throw std::runtime_error(plan.status().ToString());
    return *std::move(plan);
  }

  void Begin(const Step& step) {
    Shard& shard = Find(step.shard);
    moved += step.bytes;
    if (const auto* add = std::get_if<AddCopy>(&step.action)) {
      shard.copies.push_back({add->node, State::kFilling});
      shard.outgoing = add->replaces;
    } else if (const auto* remove = std::get_if<RemoveCopy>(&step.action)) {
      std::erase_if(shard.copies, [&](const Copy& copy) { return copy.node == remove->node; });
    } else if (const auto* handover = std::get_if<HandOver>(&step.action)) {
      shard.successor = handover->node;
    } else {
      const auto& split = std::get<Split>(step.action);
      Shard half{.id = split.new_shard, .primary = split.nodes.at(0), .split_from = shard.id};
      for (const NodeId& node : split.nodes) half.copies.push_back({node});
      for (const SlotRange& range : split.slots) half.slots.Add(range);
      shard.slots.Remove(half.slots);
      shards.push_back(half);
    }
  }

  // Ends those of the shard's steps that can end. False if there is none.
  bool End(Shard& shard) {
    if (!Online(shard.primary)) return false;
    bool ended = shard.successor.has_value();
    shard.primary = shard.successor.value_or(shard.primary);
    shard.successor.reset();
    for (Copy& copy : shard.copies) {
      if (copy.state == State::kInSync || !Online(copy.node)) continue;
      copy.state = State::kInSync;
      ended = true;
    }
    if (shard.split_from && SplitRuns(shard)) {
      Shard& source = Find(*shard.split_from);
      shard.bytes = source.bytes / 2;
      source.bytes -= shard.bytes;
      shard.split_from.reset();
      ended = true;
    }
    return ended;
  }

  bool SplitRuns(const Shard& shard) {
    return shard.split_from && Living(shard) >= policy.min_copies &&
           Living(Find(*shard.split_from)) >= policy.min_copies;
  }

  // All steps until the cluster is at rest.
  std::vector<Step> Settle() {
    std::vector<Step> steps;
    for (int round = 0; round < 1000; ++round) {
      for (Shard& shard : shards) End(shard);
      const Plan plan = Ask();
      if (plan.steps.empty()) return steps;
      for (const Step& step : plan.steps) Begin(step);
      steps.insert(steps.end(), plan.steps.begin(), plan.steps.end());
    }
    throw std::runtime_error("the cluster does not come to rest");
  }

  Policy policy;
  uint64_t moved = 0;  // Bytes.
};

}  // namespace clusterkit::placement::paper

#endif  // CLUSTERKIT_TESTS_CONTROLLER_TEST_PLACEMENT_H_
