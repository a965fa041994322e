#include "process/core/status.h"

#include <algorithm>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "process/core/certificates.h"

namespace clusterkit {
namespace {

using admin::Overview;

uint64_t WholeMs(absl::Duration span) {
  return static_cast<uint64_t>(std::max<int64_t>(absl::ToInt64Milliseconds(span), 0));
}

void PutNode(const NodeStatus& status, const ClusterView& view, Overview::Node& node) {
  const NodeView& known = status.view;
  node.set_id(known.id.ToHex());
  node.set_host(known.client.host.empty() ? known.bus.host : known.client.host);
  node.set_port(known.client.port);
  const auto zone = known.details.metadata.find(NodeDetails::kZone);
  if (zone != known.details.metadata.end()) node.set_zone(zone->second);
  node.set_voter(view.IsVoter(known.id));
  node.set_witness(known.voting == Voting::kWitness);
  if (known.health == Health::kOnline) return;
  node.set_health(known.health == Health::kFail ? Overview::Node::FAILED
                                                : Overview::Node::SUSPECTED);
  node.set_away_ms(
      WholeMs(status.pong_age.value_or(status.ping_age.value_or(absl::ZeroDuration()))));
}

// Returns the bytes that it has added.
size_t PutMetadata(const NodeDetails& details, Overview::Node& node) {
  size_t bytes = 0;
  for (const auto& [key, value] : details.metadata) {
    if (key == NodeDetails::kZone || key == Service::kCopiesPort) continue;
    v1::OwnerDetails::Pair& pair = *node.add_metadata();
    pair.set_key(key);
    pair.set_value(value);
    bytes += key.size() + value.size();
  }
  return bytes;
}

void PutCopy(const placement::Copy& placed, const ServiceReport::Shard& shard,
             Overview::Copy& copy) {
  using State = placement::Copy::State;
  copy.set_node(placed.node.ToHex());
  if (placed.state == State::kBehind) copy.set_state(Overview::Copy::BEHIND);
  if (placed.state == State::kFilling) copy.set_state(Overview::Copy::FILLING);
  const auto replica =
      std::ranges::find(shard.replicas, placed.node, &ServiceReport::Replica::node);
  if (shard.led_here && placed.node != shard.placed.primary)
    copy.set_unconfirmed(replica == shard.replicas.end() || replica->records == 0);
  if (replica == shard.replicas.end()) return;
  copy.set_follows(true);
  if (replica->slots_copied >= kSlotCount) {
    return copy.set_lag(shard.records - std::min(shard.records, replica->records));
  }
  // A snapshot takes the slots in their order.
  uint32_t left = 0;
  shard.placed.slots.ForEach(
      [&](SlotId slot) { left += slot.value >= replica->slots_copied ? 1 : 0; });
  copy.set_slots_to_copy(std::max(left, 1U));
}

void PutShard(const ServiceReport::Shard& report, Overview::Shard& shard) {
  const placement::Shard& placed = report.placed;
  shard.set_id(placed.id.ToHex());
  admin::PutSlots(placed.slots, *shard.mutable_slots());
  shard.set_primary(placed.primary.ToHex());
  for (const placement::Copy& copy : placed.copies) PutCopy(copy, report, *shard.add_copies());
  shard.set_bytes(placed.bytes);
  shard.set_tainted(report.tainted);
  if (placed.outgoing) shard.set_outgoing(placed.outgoing->ToHex());
  if (placed.successor) shard.set_successor(placed.successor->ToHex());
  if (placed.split_from) shard.set_split_from(placed.split_from->ToHex());
  shard.set_led(report.led_here);
  shard.set_restoring(report.restoring);
  shard.set_records(report.records);
  shard.set_slots_to_move(static_cast<uint32_t>(report.slots_to_move));
  shard.set_requests_per_second(report.requests_per_second);
  shard.set_mean_latency_us(static_cast<uint64_t>(absl::ToInt64Microseconds(report.mean_latency)));
  shard.set_load(placed.load);
}

void PutRecord(const RecordStatus& status, Overview& overview) {
  Overview::Record& record = *overview.mutable_record();
  record.set_cluster_id(status.cluster_id);
  record.set_generation(status.generation);
  record.set_version(status.version);
  if (status.controller) record.set_controller(status.controller->ToHex());
  record.set_member(status.member);
  record.set_groups_merged(status.groups_merged);
  record.set_config_dropped(status.config_dropped);
  overview.set_spare_voters(status.failures_survived);
  overview.set_min_copies(static_cast<uint32_t>(status.min_copies));
}

void PutOwnRecord(const RecordStatus& status, Overview::Own& own) {
  own.set_record_version(status.version);
  own.set_arbiter_trouble(status.arbiter_trouble);
  if (!status.other_cluster) return;
  Overview::OtherCluster& other = *own.mutable_other_cluster();
  other.set_cluster_id(status.other_cluster->cluster_id);
  other.set_host(status.other_cluster->host);
  other.set_elder(status.other_cluster->elder);
}

void PutPolicy(const placement::Policy& policy, Overview& overview) {
  Overview::Placement& placement = *overview.mutable_placement();
  placement.set_replace_after_ms(WholeMs(policy.replace_after));
  placement.set_shards_per_node(static_cast<uint32_t>(policy.shards_per_node));
  placement.set_max_moves(static_cast<uint32_t>(policy.max_moves));
  placement.set_bytes_per_second(policy.bytes_per_second);
  overview.set_copies(static_cast<uint32_t>(policy.copies));
  overview.set_min_copies(static_cast<uint32_t>(policy.min_copies));
}

void PutOwn(const Service::Status& status, const ServiceReport& report, Overview::Own& own) {
  own.set_paused(report.policy.paused);
  own.set_yields(report.yields);
  own.set_standby(report.standby);
  if (!status.health.ok()) own.set_failure(status.health.ToString());
  own.set_disagreement(std::string(status.agreement.message()));
  own.set_reads(report.reads.outcomes.Total());
  own.set_writes(report.writes.outcomes.Total());
  own.set_waiting(status.waiting);
  own.set_copies(static_cast<uint32_t>(report.copies));
  own.set_clock_error_ms(absl::ToInt64Milliseconds(report.clock_error));
  for (const ServiceReport::Shard& shard : report.shards) {
    if (shard.lost_here) own.add_lost_shards(shard.placed.id.ToHex());
    if (shard.absent_here.Empty()) continue;
    Overview::AbsentSlots& absent = *own.add_absent_slots();
    absent.set_shard(shard.placed.id.ToHex());
    admin::PutSlots(shard.absent_here, *absent.mutable_slots());
  }
  constexpr int kMostFolders = 16;
  constexpr size_t kMostPathBytes = 4096;
  for (const std::string& call : report.fatal_calls) own.add_fatal_calls(call);
  for (const std::string& folder : report.damaged_folders) {
    if (own.damaged_folders_size() < kMostFolders)
      own.add_damaged_folders(folder.substr(0, kMostPathBytes));
  }
  if (!report.space) return;
  own.set_disk_bytes(report.space->total);
  own.set_free_bytes(report.space->free);
}

void SortForReaders(Overview& overview) {
  const auto address = [](const Overview::Node* node) {
    return std::make_tuple(std::cref(node->host()), node->port(), std::cref(node->id()));
  };
  const auto first_slot = [](const Overview::Shard* shard) {
    return shard->slots().empty() ? uint32_t{kSlotCount} : shard->slots(0);
  };
  std::sort(overview.mutable_nodes()->pointer_begin(), overview.mutable_nodes()->pointer_end(),
            [&](const auto* a, const auto* b) { return address(a) < address(b); });
  std::stable_sort(overview.mutable_shards()->pointer_begin(),
                   overview.mutable_shards()->pointer_end(),
                   [&](const auto* a, const auto* b) { return first_slot(a) < first_slot(b); });
}

}  // namespace

Overview OverviewOf(Node& node, const Service::Status& status, const ServiceReport& report,
                    const ServerOptions& options, const DepartureState& departure, absl::Time time,
                    bool behind) {
  const std::shared_ptr<const ClusterView> view = node.view();
  Overview overview;
  overview.set_self(view->self().id.ToHex());
  overview.set_cluster_name(node.options().cluster_name);
  overview.set_node_timeout_ms(WholeMs(node.options().node_timeout));
  overview.set_min_copies(static_cast<uint32_t>(node.options().min_copies));
  int voters_online = 0;
  constexpr size_t kMostMetadataBytes = size_t{256} << 10;  // The overview must fit into a frame.
  size_t metadata_bytes = 0;
  for (const NodeStatus& known : node.Status().nodes) {
    if (known.handshake) continue;
    Overview::Node& entry = *overview.add_nodes();
    PutNode(known, *view, entry);
    if (known.self || metadata_bytes < kMostMetadataBytes)
      metadata_bytes += PutMetadata(known.view.details, entry);
    if (const auto slow = report.slow_nodes.find(known.view.id); slow != report.slow_nodes.end())
      entry.set_slow_ms(std::max<uint64_t>(WholeMs(slow->second), 1));
    entry.set_distant(std::ranges::contains(report.far_nodes, known.view.id));
    voters_online += entry.voter() && admin::IsOnline(entry) ? 1 : 0;
    if (!known.self) continue;
    Overview::Own& own = *entry.mutable_own();
    PutOwn(status, report, own);
    const absl::Duration valid = ExpiryOf(options) - time;
    if (valid != absl::InfiniteDuration())
      own.set_certificate_left_s(absl::ToInt64Seconds(valid) +
                                 (valid > absl::ZeroDuration() ? 1 : -1));
    own.set_min_zones(static_cast<uint32_t>(options.service.placement.min_zones));
    own.set_ready(status.ready && (!behind || entry.distant()) && valid > absl::ZeroDuration());
    own.set_weight(static_cast<uint32_t>(options.service.placement.weight));
    own.set_leaving(departure.leaving || report.leaving);
    own.set_departure_error(departure.error);
    if (view->record() != nullptr) PutOwnRecord(*view->record(), own);
    // A load balancer is to send all clients to one of two services. Groups merge instead.
    if (own.other_cluster().elder() && !node.options().group) own.set_ready(false);
  }
  overview.set_spare_voters(voters_online - view->Quorum());
  if (view->record() != nullptr) PutRecord(*view->record(), overview);
  if (node.options().group) {
    overview.set_group(true);
    overview.set_copies(1);
    overview.set_min_copies(1);
  } else {
    PutPolicy(report.policy, overview);
  }
  for (const ServiceReport::Shard& shard : report.shards) PutShard(shard, *overview.add_shards());
  if (overview.has_record() &&
      (!status.ready || !std::ranges::all_of(overview.nodes(), admin::IsOnline))) {
    const absl::StatusOr<RecoveryPlan> plan = node.PlanRecovery();
    overview.mutable_record()->set_needs_recovery(plan.ok() && !plan->empty());
  }
  SortForReaders(overview);
  return overview;
}

}  // namespace clusterkit
