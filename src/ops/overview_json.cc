#include "ops/overview_json.h"

#include <nlohmann/json.hpp>
#include <utility>

namespace clusterkit::ops {
namespace {

using Json = nlohmann::ordered_json;

constexpr int kJsonSchema = 1;

template <typename Value>
Json IfKnown(bool known, const Value& value) {
  return known ? Json(value) : Json();
}

Json TextOrNull(const std::string& text) { return IfKnown(!text.empty(), Printable(text)); }

Json OtherClusterJson(const Overview::Own& own) {
  if (!own.has_other_cluster()) return nullptr;
  const Overview::OtherCluster& other = own.other_cluster();
  return {{"cluster_id", ClusterIdText(other.cluster_id())},
          {"host", Printable(other.host())},
          {"elder", other.elder()}};
}

Json NodeJson(const Overview::Node& node, const Roster& roster) {
  const Roster::Load load = roster.LoadOf(node.id());
  const Overview::Own& own = node.own();
  return {{"id", Printable(node.id())},
          {"address", roster.NameOf(node.id())},
          {"zone", TextOrNull(node.zone())},
          {"health", Word(node.health())},
          {"slow_ms", IfKnown(node.slow_ms() > 0, node.slow_ms())},
          {"voter", node.voter()},
          {"primaries", load.primaries},
          {"copies", load.copies},
          {"ready", IfKnown(node.has_own(), own.ready())},
          {"leaving", IfKnown(node.has_own(), own.leaving())},
          {"yields", IfKnown(node.has_own(), own.yields())},
          {"reads", IfKnown(node.has_own(), own.reads())},
          {"writes", IfKnown(node.has_own(), own.writes())},
          {"waiting", IfKnown(node.has_own(), own.waiting())},
          {"free_bytes", IfKnown(own.disk_bytes() > 0, own.free_bytes())},
          {"other_cluster", OtherClusterJson(own)},
          {"has_arbiter", IfKnown(node.has_own(), own.has_arbiter())},
          {"arbiter_trouble", TextOrNull(own.arbiter_trouble())}};
}

Json ShardJson(const Overview::Shard& shard, const Roster& roster, bool many_shards) {
  const bool measured = many_shards && shard.led();
  Json slots = Json::array(), copies = Json::array();
  for (const SlotRange& range : SlotsIn(shard.slots()).Ranges())
    slots.push_back({range.first.value, range.last.value});
  for (const Overview::Copy& copy : shard.copies()) {
    copies.push_back({{"node", Printable(copy.node())},
                      {"state", Word(roster.StateOf(copy))},
                      {"guest", copy.guest()},
                      {"lag", IfKnown(copy.follows() && copy.slots_to_copy() == 0, copy.lag())}});
  }
  return {{"id", Printable(shard.id())},
          {"slots", std::move(slots)},
          {"primary", Printable(shard.primary())},
          {"in_sync", roster.CountLiving(shard)},
          {"copies", std::move(copies)},
          {"bytes", IfKnown(shard.bytes() > 0, shard.bytes())},
          {"records", IfKnown(shard.led(), shard.records())},
          {"requests_per_second", IfKnown(measured, shard.requests_per_second())},
          {"mean_latency_us", IfKnown(measured, shard.mean_latency_us())},
          {"tainted", shard.tainted()}};
}

Json RecordJson(const Overview& overview) {
  if (!overview.has_record()) return nullptr;
  const Overview::Record& record = overview.record();
  return {{"cluster_id", ClusterIdText(record.cluster_id())},
          {"generation", record.generation()},
          {"version", record.version()},
          {"controller", TextOrNull(record.controller())},
          {"groups_merged", record.groups_merged()},
          {"config_dropped", record.config_dropped()}};
}

std::string Dump(const Json& json) {
  return json.dump(2, ' ', /*ensure_ascii=*/false, Json::error_handler_t::replace);
}

}  // namespace

std::string OverviewJson(const Overview& overview, const Assessment& assessment) {
  const Roster roster(overview);
  Json nodes = Json::array(), shards = Json::array(), moves = Json::array(),
       findings = Json::array();
  for (const Overview::Node& node : overview.nodes()) nodes.push_back(NodeJson(node, roster));
  for (const Overview::Shard& shard : overview.shards())
    shards.push_back(ShardJson(shard, roster, overview.has_placement()));
  for (const Assessment::Move& move : assessment.moves) {
    moves.push_back({{"kind", move.kind},
                     {"shard", move.shard},
                     {"text", move.text},
                     {"percent", IfKnown(move.percent.has_value(), move.percent.value_or(0))}});
  }
  for (const Assessment::Finding& finding : assessment.findings) {
    findings.push_back(
        {{"level", finding.level == Assessment::State::kOk ? "note" : Word(finding.level)},
         {"text", finding.text},
         {"remedy", TextOrNull(finding.remedy)},
         {"command", TextOrNull(finding.command)}});
  }
  const std::optional<bool>& zone = assessment.survives_zone;
  return Dump({{"schema", kJsonSchema},
               {"state", Word(assessment.state)},
               {"survives", assessment.survives},
               {"survives_zone", IfKnown(zone.has_value(), zone.value_or(false))},
               {"self", Printable(overview.self())},
               {"cluster_name", TextOrNull(overview.cluster_name())},
               {"many_shards", overview.has_placement()},
               {"copies", overview.copies()},
               {"min_copies", overview.min_copies()},
               {"spare_voters", overview.spare_voters()},
               {"paused", assessment.paused},
               {"record", RecordJson(overview)},
               {"findings", std::move(findings)},
               {"moves", std::move(moves)},
               {"nodes", std::move(nodes)},
               {"shards", std::move(shards)}});
}

std::string NoOverviewJson(std::string_view error) {
  return Dump({{"schema", kJsonSchema},
               {"state", "unknown"},
               {"survives", nullptr},
               {"error", Printable(error)}});
}

}  // namespace clusterkit::ops
