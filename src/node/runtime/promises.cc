#include "node/runtime/promises.h"

#include <algorithm>
#include <functional>
#include <string>
#include <tuple>
#include <vector>

namespace clusterkit {
namespace {

// This node, the voters, and a primary that this node has replaced and that may not know it yet.
std::vector<const NodeRecord*> NodesThatCount(const PersistentState& state) {
  const auto self = std::ranges::find(state.nodes, state.self, &NodeRecord::id);
  std::vector<const NodeRecord*> nodes;
  for (const NodeRecord& node : state.nodes) {
    const bool votes = node.voting != Voting::kWithSlots || state.slots.CountOf(node.id) > 0;
    const bool leads_own_shard =
        self != state.nodes.end() && node.role == Role::kPrimary && node.shard == self->shard;
    if (node.id == state.self || votes || leads_own_shard) nodes.push_back(&node);
  }
  return nodes;
}

auto PlaceOf(const NodeRecord* node) {
  return std::tie(node->id, node->shard, node->role, node->primary, node->voting,
                  node->config_epoch, node->term, node->voter_turn);
}

}  // namespace

PersistentState PromisesIn(const PersistentState& state) {
  PersistentState promises{state.self,
                           state.current_epoch,
                           state.ledger,
                           {},
                           state.slots,
                           state.open_slots,
                           std::to_string(std::hash<std::string>()(state.record))};
  const std::vector<const NodeRecord*> nodes = NodesThatCount(state);
  promises.nodes.reserve(nodes.size());
  for (const NodeRecord* node : nodes) promises.nodes.push_back(*node);
  return promises;
}

bool KeepsPromises(const PersistentState& saved, const PersistentState& now) {
  return saved.self == now.self && saved.current_epoch == now.current_epoch &&
         saved.ledger == now.ledger && saved.record == now.record && saved.slots == now.slots &&
         saved.open_slots == now.open_slots &&
         std::ranges::equal(NodesThatCount(saved), NodesThatCount(now), {}, PlaceOf, PlaceOf);
}

}  // namespace clusterkit
