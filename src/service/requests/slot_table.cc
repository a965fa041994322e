#include "service/requests/slot_table.h"

#include <algorithm>
#include <map>
#include <vector>

namespace clusterkit {

client::Table SlotTableOf(const Service* service, const ClusterView& view) {
  client::Table table;
  std::map<NodeId, uint32_t> living;
  for (const auto& node : view.nodes()) {
    if (node->client.port == 0 || table.nodes.size() == client::kMaxTableNodes) continue;
    if (node->health != Health::kFail) living[node->id] = static_cast<uint32_t>(table.nodes.size());
    table.nodes.push_back(node->client);
    const auto zone = node->details.metadata.find(NodeDetails::kZone);
    if (zone == node->details.metadata.end()) continue;
    table.zones.resize(table.nodes.size());
    table.zones.back() = zone->second;
  }
  // What a node in the minority knows would lead clients back to leaders that were replaced, unless
  // they compare versions. Not all clients do.
  const bool names_leaders = view.down_reason() != DownReason::kMinority;
  const auto add = [&](const NodeId& leader, const std::vector<NodeId>& replicas,
                       const SlotSet& slots) {
    const auto index = living.find(leader);
    std::vector<uint32_t> copies;
    if (index != living.end()) copies.push_back(index->second);
    for (const NodeId& id : replicas) {
      const auto replica = living.find(id);
      if (replica != living.end() && id != leader && copies.size() <= client::kMaxRunReplicas)
        copies.push_back(replica->second);
    }
    if (copies.empty()) return;
    auto& runs = names_leaders && index != living.end() ? table.runs : table.leaderless;
    for (const SlotRange& range : slots.Ranges())
      runs.push_back({range, copies.front(), {copies.begin() + 1, copies.end()}});
  };
  if (service != nullptr) {
    for (const placement::Shard& shard : service->shards()) {
      std::vector<NodeId> in_sync;
      for (const placement::Copy& copy : shard.copies) {
        if (copy.state == placement::Copy::State::kInSync) in_sync.push_back(copy.node);
      }
      add(shard.primary, in_sync, shard.slots);
    }
  } else {
    for (const NodeView* owner : view.slot_owners())
      add(owner->id, {}, view.slots().SlotsOf(owner->id));
  }
  std::ranges::sort(table.runs, {}, &client::Table::Run::slots);
  std::ranges::sort(table.leaderless, {}, &client::Table::Run::slots);
  return table;
}

}  // namespace clusterkit
