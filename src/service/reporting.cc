#include "service/reporting.h"

#include <map>
#include <memory>
#include <utility>

#include "engine/hosted/hosting.h"

namespace clusterkit {
namespace {

using ShardReports = std::map<ShardId, ServiceReport::Shard>;

void ListCopy(const NodeId& node, bool in_sync, placement::Shard& shard) {
  using State = placement::Copy::State;
  shard.copies.push_back(
      {node, in_sync || node == shard.primary ? State::kInSync : State::kBehind});
}

bool IsNamedIn(const CopySet& set, const NodeId& node) {
  return !set.open() && set.AdmitsCopyAt(node);
}

ShardReports ShardsOfRecord(const record::Content& content) {
  ShardReports shards;
  for (const record::Member& member : content.members) {
    const record::Row* row = content.Find(member.shard);
    if (member.witness || row == nullptr || !content.HasData(*row)) continue;
    ServiceReport::Shard& shard = shards[row->shard];
    shard.placed.slots = row->slots;
    shard.placed.primary = row->primary;
    shard.tainted = row->in_sync.tainted;
    ListCopy(member.seat.node, IsNamedIn(row->in_sync, member.seat.node), shard.placed);
  }
  return shards;
}

// Without cluster metadata only a primary knows its in-sync set. Others go by what each replica
// says.
ShardReports ShardsOfGossip(const ClusterView& view, const CoreStatus& status) {
  ShardReports shards;
  for (const NodeStatus& node : status.nodes) {
    const NodeView* primary = node.handshake ? nullptr : view.PrimaryOf(node.view.shard);
    if (primary == nullptr) continue;
    const bool own = primary == &view.self();
    ServiceReport::Shard& shard = shards[primary->shard];
    shard.placed.slots = view.slots().SlotsOf(primary->id);
    shard.placed.primary = primary->id;
    shard.tainted = own && view.copies().agreed.tainted;
    ListCopy(node.view.id,
             own ? IsNamedIn(view.copies().agreed, node.view.id) : node.progress.synced,
             shard.placed);
  }
  return shards;
}

}  // namespace

void AddLead(const Service::Status& own, ServiceReport::Shard& shard) {
  if (!own.leads) return;
  shard.led_here = true;
  shard.records = own.progress.offset;
  shard.replicas = own.replicas;
  shard.slots_to_move = own.slots_to_move;
  shard.restoring = own.restoring;
}

void AddShardsOfNodes(const Node& node, const Service::Status& own, ServiceReport& report) {
  const std::shared_ptr<const ClusterView> view = node.view();
  const record::Hosting* hosting =
      view->record() != nullptr ? view->record()->hosting.get() : nullptr;
  ShardReports shards = hosting != nullptr ? ShardsOfRecord(*hosting->version->content)
                                           : ShardsOfGossip(*view, node.Status());
  for (auto& [id, shard] : shards) {
    shard.placed.id = id;
    if (id == view->self().shard) AddLead(own, shard);
    report.shards.push_back(std::move(shard));
  }
}

bool IsLeaving(const ClusterView& view) {
  const record::Hosting* hosting =
      view.record() != nullptr ? view.record()->hosting.get() : nullptr;
  return hosting != nullptr && hosting->departure == Departure::kLeave;
}

}  // namespace clusterkit
