#include "admin/http/status_json.h"

#include <cmath>
#include <map>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/time/time.h"
#include "clusterkit/describe.h"

namespace clusterkit::http {
namespace {

using Json = nlohmann::ordered_json;

constexpr int64_t kSchema = 1;

std::string_view HealthText(Health health) {
  switch (health) {
    case Health::kOnline:
      return "online";
    case Health::kPfail:
      return "pfail";
    case Health::kFail:
      return "fail";
  }
  return "online";
}

std::string_view VotingText(Voting voting) {
  switch (voting) {
    case Voting::kWithSlots:
      return "with slots";
    case Voting::kAlways:
      return "always";
    case Voting::kWitness:
      return "witness";
  }
  return "with slots";
}

Json AgeJson(const std::optional<absl::Duration>& age) {
  return age ? Json(absl::ToInt64Milliseconds(*age)) : Json();
}

// Whole numbers have no fraction, for readers that take them as integers.
Json NumberJson(double value) {
  if (!std::isfinite(value)) return 0;
  const bool whole = std::abs(value) < 9e18 && value == std::trunc(value);
  return whole ? Json(static_cast<int64_t>(value)) : Json(value);
}

Json SlotsJson(const SlotSet& slots) {
  Json json = Json::array();
  for (const SlotRange& range : slots.Ranges())
    json.push_back({range.first.value, range.last.value});
  return json;
}

Json ServerJson(const Report& report) {
  const Report::Process& server = report.server;
  Json json = {{"run_id", server.run_id},
               {"pid", server.pid},
               {"port", server.port},
               {"time_ms", report.time_ms},
               {"uptime_ms", report.time_ms - server.started_ms}};
  if (server.clients) json["clients"] = *server.clients;
  if (server.keys) json["keys"] = *server.keys;
  if (server.commands) json["commands"] = *server.commands;
  if (server.commands_per_second) json["commands_per_second"] = *server.commands_per_second;
  return json;
}

struct SlotsByHealth {
  int assigned = 0, pfail = 0, fail = 0;
};

SlotsByHealth CountSlots(const ClusterView& view) {
  SlotsByHealth slots;
  for (const NodeView* owner : view.slot_owners()) {
    slots.assigned += owner->slot_count;
    if (owner->health == Health::kPfail) slots.pfail += owner->slot_count;
    if (owner->health == Health::kFail) slots.fail += owner->slot_count;
  }
  return slots;
}

Json ClusterJson(const Report::Cluster& cluster) {
  const ClusterView& view = *cluster.view;
  const Metrics::Gauges& now = cluster.metrics.now;
  const bool ok = view.state() == ClusterState::kOk;
  const SlotsByHealth slots = CountSlots(view);
  const RecordStatus* record = view.record();
  return {{"enabled", true},
          {"self", view.self().id.ToHex()},
          {"view_version", view.version()},
          {"state", ok ? "ok" : "fail"},
          {"reason", ok ? Json() : Json(Describe(view.down_reason()))},
          {"current_epoch", now.current_epoch},
          {"my_epoch", now.config_epoch},
          {"last_vote_epoch", now.last_vote_epoch},
          {"voters", now.voters},
          {"quorum", now.quorum},
          {"failures_survived", record != nullptr ? Json(record->failures_survived) : Json()},
          {"nodes_known", now.nodes_known},
          {"nodes_pfail", now.nodes_pfail},
          {"nodes_fail", now.nodes_fail},
          {"slots_assigned", slots.assigned},
          {"slots_pfail", slots.pfail},
          {"slots_fail", slots.fail},
          {"lease_ms", now.has_lease ? Json(now.lease_left / 1'000'000) : Json()},
          {"data_missing", view.data_missing()}};
}

// What the links with a node are like.
struct LinksWithNode {
  bool to = false, from = false;
  uint64_t queued_bytes = 0;
};

Json NodeJson(const NodeStatus& status, const LinksWithNode& links, const SlotSet& slots) {
  const NodeView& node = status.view;
  return {{"id", node.id.ToHex()},
          {"name", node.details.name},
          {"hostname", node.details.hostname},
          {"shard", node.shard.ToHex()},
          {"self", status.self},
          {"host", node.client.host.empty() ? node.bus.host : node.client.host},
          {"port", node.client.port},
          {"bus_port", node.bus.port},
          {"role", node.role == Role::kPrimary ? "primary" : "replica"},
          {"primary", node.primary ? Json(node.primary->ToHex()) : Json()},
          {"voting", VotingText(node.voting)},
          {"health", HealthText(node.health)},
          {"handshake", status.handshake},
          {"linked", node.linked},
          {"config_epoch", status.shown_epoch.value},
          {"no_failover", node.no_failover},
          {"replica_priority", node.replica_priority},
          {"history", status.progress.history.value},
          {"offset", status.progress.offset},
          {"synced", status.progress.synced},
          {"ping_ms", AgeJson(status.ping_age)},
          {"pong_ms", AgeJson(status.pong_age)},
          {"failure_reports", status.failure_reports},
          {"links", {{"to", links.to}, {"from", links.from}, {"queued_bytes", links.queued_bytes}}},
          {"slot_count", node.slot_count},
          {"slots", SlotsJson(slots)}};
}

Json NodesJson(const Report::Cluster& cluster) {
  std::map<NodeId, LinksWithNode> links;
  for (const LinkStatus& link : cluster.status.links) {
    LinksWithNode& with = links[link.node];
    (link.outbound ? with.to : with.from) = true;
    with.queued_bytes += link.queued_bytes;
  }
  Json json = Json::array();
  for (const NodeStatus& status : cluster.status.nodes) {
    const NodeId& id = status.view.id;
    json.push_back(NodeJson(status, links[id], cluster.view->slots().SlotsOf(id)));
  }
  return json;
}

Json OpenSlotsJson(const OpenSlots& open) {
  Json json = Json::array();
  for (const OpenSlots::Group& group : open.Groups()) {
    const bool exporting = group.mark.direction == SlotMigration::kExporting;
    json.push_back({{"direction", exporting ? "exporting" : "importing"},
                    {"peer", group.mark.peer.ToHex()},
                    {"slots", SlotsJson(group.slots)}});
  }
  return json;
}

Json MoveJson(const std::optional<SlotMovePlan>& plan) {
  if (!plan.has_value()) return nullptr;
  return {{"target", plan->target.ToHex()}, {"left", plan->slots.Count()}};
}

Json MetricJson(const NamedMetric& metric) {
  constexpr std::string_view kTypes[] = {"counter", "gauge", "histogram"};
  Json json = {{"name", metric.name},
               {"type", kTypes[static_cast<size_t>(metric.type)]},
               {"labels", Json::object()}};
  if (!metric.label.empty()) json["labels"][std::string(metric.label)] = metric.label_value;
  if (metric.type != NamedMetric::Type::kHistogram) {
    json["value"] = NumberJson(metric.value);
    return json;
  }
  for (const uint64_t bound : Histogram::kBounds) {
    json["bounds"].push_back(NumberJson(static_cast<double>(bound) / 1e9));
  }
  json["counts"] = metric.histogram->counts;
  json["count"] = metric.histogram->count;
  json["sum"] = NumberJson(static_cast<double>(metric.histogram->sum) / 1e9);
  return json;
}

std::string TextOf(const Json& json) {
  return json.dump(-1, ' ', /*ensure_ascii=*/false, Json::error_handler_t::replace);
}

}  // namespace

std::string StatusJson(const Report& report, EventRing::Range events) {
  const std::optional<Report::Cluster>& cluster = report.cluster;
  Json json = {{"schema", kSchema},
               {"server", ServerJson(report)},
               {"cluster", cluster ? ClusterJson(*cluster) : Json{{"enabled", false}}},
               {"nodes", cluster ? NodesJson(*cluster) : Json::array()},
               {"open_slots", cluster ? OpenSlotsJson(cluster->view->open_slots()) : Json::array()},
               {"move", cluster ? MoveJson(cluster->view->open_slots().plan()) : Json()},
               {"metrics", Json::array()},
               {"events", {{"first", events.first}, {"last", events.last}}}};
  if (cluster) {
    for (const NamedMetric& metric : ListMetrics(cluster->metrics)) {
      json["metrics"].push_back(MetricJson(metric));
    }
  }
  Json service = Json::parse(report.service, nullptr, /*allow_exceptions=*/false);
  if (service.is_object()) json["service"] = std::move(service);
  return TextOf(json);
}

std::string EventsJson(const std::string& run_id, EventRing::Range range,
                       const std::vector<EventRing::Entry>& events) {
  Json list = Json::array();
  for (const EventRing::Entry& event : events) {
    Json nodes = Json::array();
    for (const NodeId& id : event.nodes) nodes.push_back(id.ToHex());
    list.push_back({{"number", event.number},
                    {"cause", event.cause},
                    {"time_ms", event.time_ms},
                    {"kind", event.kind},
                    {"text", event.text},
                    {"nodes", std::move(nodes)}});
  }
  return TextOf({{"schema", kSchema},
                 {"run_id", run_id},
                 {"first", range.first},
                 {"last", range.last},
                 {"events", std::move(list)}});
}

}  // namespace clusterkit::http
