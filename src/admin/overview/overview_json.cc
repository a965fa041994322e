#include "admin/overview/overview_json.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/escaping.h"
#include "admin/overview/group_summary.h"

namespace clusterkit::admin {
namespace {

using Json = nlohmann::ordered_json;

constexpr int kJsonSchema = 1;

template <typename Value>
Json IfKnown(bool known, const Value& value) {
  return known ? Json(value) : Json();
}

Json TextOrNull(const std::string& text) { return IfKnown(!text.empty(), Printable(text)); }

template <typename Value>
Json IfKnown(const std::optional<Value>& value) {
  return value ? Json(*value) : Json();
}

Json RangesJson(const SlotSet& slots) {
  Json ranges = Json::array();
  for (const SlotRange& range : slots.Ranges())
    ranges.push_back({range.first.value, range.last.value});
  return ranges;
}

Json OtherClusterJson(const Overview::Own& own) {
  if (!own.has_other_cluster()) return nullptr;
  const Overview::OtherCluster& other = own.other_cluster();
  return {{"cluster_id", ClusterIdText(other.cluster_id())},
          {"host", Printable(other.host())},
          {"elder", other.elder()}};
}

Json MetadataJson(const Overview::Node& node) {
  Json metadata = Json::object();
  for (const v1::OwnerDetails::Pair& pair : node.metadata())
    metadata[Printable(pair.key())] = Printable(pair.value());
  return metadata;
}

Json NodeJson(const Overview::Node& node, const Roster& roster) {
  const Roster::Load load = roster.LoadOf(node.id());
  const Overview::Own& own = node.own();
  return {{"id", Printable(node.id())},
          {"address", roster.NameOf(node.id())},
          {"zone", TextOrNull(node.zone())},
          {"metadata", MetadataJson(node)},
          {"health", Word(node.health())},
          {"slow_ms", IfKnown(node.slow_ms() > 0, node.slow_ms())},
          {"far", node.distant()},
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

Json ShardJson(const Overview::Shard& shard, const Roster& roster, bool of_group) {
  const bool measured = !of_group && shard.led();
  Json copies = Json::array();
  for (const Overview::Copy& copy : shard.copies()) {
    copies.push_back({{"node", Printable(copy.node())},
                      {"state", Word(roster.StateOf(copy))},
                      {"lag", IfKnown(copy.follows() && copy.slots_to_copy() == 0, copy.lag())}});
  }
  return {{"id", Printable(shard.id())},
          {"slots", RangesJson(SlotsIn(shard.slots()))},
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

Json MemberJson(const GroupSummary::Member& member, const Partitions& partitions,
                const Roster& roster) {
  const Overview::Node& node = *member.node;
  const Overview::Holding& holding = node.own().holding();
  return {{"id", Printable(node.id())},
          {"address", roster.NameOf(node.id())},
          {"zone", TextOrNull(node.zone())},
          {"metadata", MetadataJson(node)},
          {"health", Word(node.health())},
          {"state", member.StateWord()},
          {"voter", node.voter()},
          {"weight", IfKnown(member.weight)},
          {"yields", member.yields},
          {"stated_partitions", IfKnown(member.partitions)},
          {"slot_count", member.slots.Count()},
          {"slots", RangesJson(member.slots)},
          {"partitions",
           partitions.stated() != 0 ? RangesJson(partitions.Within(member.slots)) : Json()},
          {"slots_served", member.served},
          {"slots_held", IfKnown(node.own().has_holding(), holding.slots())},
          {"slots_releasing", member.releasing},
          {"least_token", IfKnown(holding.slots() > 0, holding.least_token())},
          {"greatest_token", IfKnown(holding.slots() > 0, holding.greatest_token())},
          {"token_bound", IfKnown(node.member().token_bound() > 0, node.member().token_bound())}};
}

Json GroupJson(const Overview& overview, const Roster& roster) {
  if (!overview.group()) return nullptr;
  const GroupSummary group = SummaryOfGroup(overview);
  const Overview::GroupState& state = overview.group_state();
  Json members = Json::array();
  for (const GroupSummary::Member& member : group.members)
    members.push_back(MemberJson(member, group.partitions, roster));
  return {{"partitions", group.partitions.stated()},
          {"partitions_differ", group.partitions_differ},
          {"slots_unowned", group.unowned},
          {"slots_awaiting_lease", group.fenced},
          {"config_version", IfKnown(overview.has_group_state(), state.config_version())},
          {"config_bytes", IfKnown(overview.has_group_state(), state.config_bytes())},
          {"arbiter", ArbiterWord(overview)},
          {"members", std::move(members)}};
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
    shards.push_back(ShardJson(shard, roster, overview.group()));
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
               {"copies", overview.copies()},
               {"min_copies", overview.min_copies()},
               {"spare_voters", overview.spare_voters()},
               {"paused", assessment.paused},
               {"record", RecordJson(overview)},
               {"group", GroupJson(overview, roster)},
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

std::string OwnerJson(const SlotOwner& owner) {
  Json metadata = Json::object();
  for (const auto& [key, value] : owner.metadata) metadata[Printable(key)] = Printable(value);
  return Dump({{"schema", kJsonSchema},
               {"slot", owner.slot.value},
               {"partition", IfKnown(owner.partition)},
               {"shard", TextOrNull(owner.shard)},
               {"id", TextOrNull(owner.id)},
               {"address", TextOrNull(owner.address)},
               {"token", IfKnown(owner.token)},
               {"metadata", std::move(metadata)},
               {"note", TextOrNull(owner.note)},
               {"error", TextOrNull(owner.trouble)}});
}

std::string ConfigJson(const v1::GroupConfig& config) {
  const auto dump = [](const Json& json, Json::error_handler_t malformed) {
    return json.dump(2, ' ', /*ensure_ascii=*/true, malformed);
  };
  const Json value = config.value();
  const bool is_utf8 =
      dump(value, Json::error_handler_t::replace) == dump(value, Json::error_handler_t::ignore);
  return dump({{"schema", kJsonSchema},
               {"version", config.version()},
               {"value", IfKnown(is_utf8, value)},
               {"value_base64", absl::Base64Escape(config.value())}},
              Json::error_handler_t::replace);
}

}  // namespace clusterkit::admin
