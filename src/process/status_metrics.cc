// /metrics of a Server. docs/observability.md lists them.

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "admin/overview/assessment.h"
#include "admin/overview/group_summary.h"
#include "clusterkit/http/endpoint.h"
#include "process/status_metrics.h"

namespace clusterkit {
namespace {

constexpr NamedMetric::Type kGauge = NamedMetric::Type::kGauge;

void AddRequests(const ServiceReport& report, http::MetricsPage& page) {
  constexpr std::array<std::pair<Outcome::Kind, const char*>, 4> kOutcomes = {
      {{Outcome::Kind::kDone, "done"},
       {Outcome::Kind::kElsewhere, "elsewhere"},
       {Outcome::Kind::kRefused, "refused"},
       {Outcome::Kind::kUnknown, "unknown"}}};
  static_assert(kOutcomes.size() == CountBy<Outcome::Kind>::size());
  const std::array kinds = {std::pair("read", &report.reads), std::pair("write", &report.writes)};
  page.Name("clusterkit_requests_total", "Requests that this node has answered.",
            NamedMetric::Type::kCounter);
  for (const auto& [kind, requests] : kinds) {
    for (const auto& [outcome, word] : kOutcomes) {
      page.Sample({{"kind", kind}, {"outcome", word}},
                  static_cast<double>(requests->outcomes[outcome]));
    }
  }
  page.Name("clusterkit_request_latency_seconds", "From a request to its answer, if it was done.",
            NamedMetric::Type::kHistogram);
  for (const auto& [kind, requests] : kinds) page.Times({{"kind", kind}}, requests->latency);
}

// Each shard is told of by its primary alone, so that sums over the nodes count it once.
void AddLedShards(const admin::Overview& overview, const admin::Roster& roster,
                  http::MetricsPage& page) {
  const auto each = [&](const char* name, const char* help, const auto& add) {
    page.Name(name, help, kGauge);
    for (const admin::Overview::Shard& shard : overview.shards()) {
      if (shard.led()) add(shard, admin::ShortId(shard.id()));
    }
  };
  each("clusterkit_shard_copies_in_sync", "Copies that are online and in sync.",
       [&](const auto& shard, const std::string& id) {
         page.Sample({{"shard", id}}, roster.CountLiving(shard));
       });
  each("clusterkit_shard_bytes", "StateMachine::Bytes of the primary.",
       [&](const auto& shard, const std::string& id) {
         page.Sample({{"shard", id}}, static_cast<double>(shard.bytes()));
       });
  each("clusterkit_replica_lag_records", "Records that a connected replica has yet to confirm.",
       [&](const auto& shard, const std::string& id) {
         for (const admin::Overview::Copy& copy : shard.copies()) {
           if (!copy.follows() || copy.slots_to_copy() > 0) continue;
           page.Sample({{"shard", id}, {"replica", admin::ShortId(copy.node())}},
                       static_cast<double>(copy.lag()));
         }
       });
}

void AddTraffic(const ServiceReport& report, http::MetricsPage& page) {
  const auto each = [&](const char* name, const char* help, const auto& value) {
    page.Name(name, help, NamedMetric::Type::kCounter);
    for (const ServiceReport::Shard& shard : report.shards) {
      if (shard.requests > 0 || shard.led_here)
        page.Sample({{"shard", admin::ShortId(shard.placed.id.ToHex())}}, value(shard));
    }
  };
  each("clusterkit_shard_requests_total", "Requests that this node has done.",
       [](const auto& shard) { return static_cast<double>(shard.requests); });
  each("clusterkit_shard_request_seconds_total", "The sum of their latencies.",
       [](const auto& shard) { return absl::ToDoubleSeconds(shard.waited); });
}

void AddSlowNodes(const admin::Overview& overview, const admin::Roster& roster,
                  http::MetricsPage& page) {
  page.Name("clusterkit_slow_node_seconds",
            "For so long a node that is set aside has held a write up.", kGauge);
  for (const admin::Overview::Node& node : overview.nodes()) {
    if (node.slow_ms() > 0)
      page.Sample({{"node", roster.NameOf(node.id())}}, static_cast<double>(node.slow_ms()) / 1000);
  }
}

void AddCopiesAndMoves(const admin::Overview& overview, const admin::Assessment& assessment,
                       const admin::Roster& roster, http::MetricsPage& page) {
  std::map<std::string, int> copies = {{"in-sync", 0}, {"behind", 0}, {"filling", 0}, {"away", 0}};
  for (const admin::Overview::Shard& shard : overview.shards()) {
    for (const admin::Overview::Copy& copy : shard.copies())
      ++copies[roster.IsOnline(copy.node()) ? admin::Word(roster.StateOf(copy)) : "away"];
  }
  page.Name("clusterkit_copies", "Copies of all shards in the cluster.", kGauge);
  for (const auto& [state, count] : copies) page.Sample({{"state", state}}, count);
  std::map<std::string, int> moves = {{"copy", 0}, {"split", 0}, {"handover", 0}, {"slots", 0}};
  for (const admin::Assessment::Move& move : assessment.moves) ++moves[move.kind];
  page.Name("clusterkit_moves", "Moves under way in the cluster.", kGauge);
  for (const auto& [kind, count] : moves) page.Sample({{"kind", kind}}, count);
}

void AddOtherClusters(const admin::Overview::Own& own, http::MetricsPage& page) {
  page.Name("clusterkit_other_cluster", "The seeds also lead to a second cluster.", kGauge);
  for (const bool elder : {true, false}) {
    page.Sample({{"age", elder ? "elder" : "younger"}},
                own.has_other_cluster() && own.other_cluster().elder() == elder ? 1 : 0);
  }
}

// The node's other metrics tell of elections, replicas and the insides of the bus.
void AddNodeOfGroup(const Metrics& node, http::MetricsPage& page) {
  constexpr auto kNames = std::to_array<std::string_view>({"controller",
                                                           "failures_survived",
                                                           "health_changes",
                                                           "lease_seconds",
                                                           "links_ended",
                                                           "links_refused",
                                                           "links_up",
                                                           "nodes_fail",
                                                           "nodes_known",
                                                           "nodes_pfail",
                                                           "ping_round_trip_seconds",
                                                           "record_generation",
                                                           "record_version",
                                                           "save_seconds",
                                                           "slots_covered",
                                                           "slots_gained",
                                                           "slots_lost",
                                                           "slots_owned",
                                                           "state_ok",
                                                           "voter",
                                                           "voters"});
  for (const NamedMetric& metric : ListMetrics(node)) {
    if (std::ranges::contains(kNames, metric.name)) page.Add(metric);
  }
}

void AddGroup(const admin::Overview& overview, const admin::Overview::Node& self,
              http::MetricsPage& page) {
  const admin::GroupSummary group = admin::SummaryOfGroup(overview);
  const admin::Overview::Own& own = self.own();
  const auto gauge = [&](const char* name, const char* help, auto value) {
    page.Single(absl::StrCat("clusterkit_group_", name), help, kGauge, static_cast<double>(value));
  };
  gauge("members", "Members that have not failed.", group.living);
  gauge("slots_held", "Slots for which TokenFor answers here.", own.holding().slots());
  gauge("slots_releasing", "Slots that this member has yet to release in a planned move.",
        own.holding().releasing());
  gauge("slots_unowned", "Slots without a working owner, as this member sees it.", group.unowned);
  gauge("slots_awaiting_lease", "Slots that wait for the end of their former owner's lease.",
        group.fenced);
  gauge("token", "The greatest token that this member holds, or 0.",
        own.holding().greatest_token());
  gauge("weight", "The weight of this member's share.", own.weight());
  gauge("yields", "1 while this member yields its slots.", own.yields());
  gauge("config_version", "Of the configuration that this member has heard, or 0.",
        overview.group_state().config_version());
  gauge("partitions", "The number of partitions that this member was started with, or 0.",
        self.member().partitions());
  gauge("partitions_differ", "1 while the members differ in their number of partitions.",
        group.partitions_differ);
  page.Single("clusterkit_groups_merged", "Other groups that have merged into this one.", kGauge,
              static_cast<double>(overview.record().groups_merged()));
  page.Single("clusterkit_config_dropped", "The last merge has dropped a configuration.", kGauge,
              overview.record().config_dropped() ? 1 : 0);
  if (!own.has_arbiter()) return;
  page.Single("clusterkit_arbiter_trouble", "This member cannot use its arbiter.", kGauge,
              own.arbiter_trouble().empty() ? 0 : 1);
}

}  // namespace

std::string MetricsOf(const Metrics& node, const ServiceReport& report,
                      const admin::Overview& overview) {
  const admin::Roster roster(overview);
  const admin::Assessment assessment = admin::Assess(overview);
  const admin::Overview::Node* found = roster.Find(overview.self());
  const admin::Overview::Node& self =
      found != nullptr ? *found : admin::Overview::Node::default_instance();
  // The metadata keeps the share of a member whose lease has run out, until a majority takes it.
  const bool idle = overview.group() && self.own().holding().slots() == 0;
  const admin::Roster::Load load = idle ? admin::Roster::Load() : roster.LoadOf(self.id());
  http::MetricsPage page;
  page.Name("clusterkit_node_info", "Who this node is.", kGauge);
  page.Sample({{"id", self.id()},
               {"zone", admin::Printable(self.zone())},
               {"cluster_name", admin::Printable(overview.cluster_name())}},
              1);
  page.Single("clusterkit_ready", "As /readyz.", kGauge, self.own().ready() ? 1 : 0);
  page.Single("clusterkit_survives",
              overview.group() ? "Further failures of members that the group survives."
                               : "Further failures of nodes that safe writes survive.",
              kGauge, assessment.survives);
  if (self.own().certificate_left_s() != 0) {
    page.Single("clusterkit_certificate_left_seconds", "Until a TLS certificate expires.", kGauge,
                static_cast<double>(self.own().certificate_left_s()));
  }
  AddOtherClusters(self.own(), page);
  if (overview.group()) {
    AddGroup(overview, self, page);
    AddNodeOfGroup(node, page);
    return page.Take();
  }
  page.Single("clusterkit_shards", "Shards in the cluster.", kGauge, overview.shards_size());
  page.Single("clusterkit_copies_wanted", "Of each shard.", kGauge, overview.copies());
  if (self.own().copies() != 0) {
    page.Single("clusterkit_copies_configured", "What this node was told to keep of each shard.",
                kGauge, self.own().copies());
  }
  page.Single("clusterkit_local_copies", "Copies on this node.", kGauge, load.copies);
  page.Single("clusterkit_local_primaries", "Primaries on this node.", kGauge, load.primaries);
  page.Single("clusterkit_placement_paused", "This node has paused placement.", kGauge,
              self.own().paused() ? 1 : 0);
  page.Single("clusterkit_requests_waiting", "Requests without an answer yet.", kGauge,
              static_cast<double>(self.own().waiting()));
  page.Single("clusterkit_waiters", "Reads of clients that wait for a change.", kGauge,
              static_cast<double>(report.waiters));
  if (self.own().disk_bytes() > 0) {
    page.Single("clusterkit_disk_free_bytes", "On the disk with the data.", kGauge,
                static_cast<double>(self.own().free_bytes()));
  }
  page.Single("clusterkit_clock_error_seconds", "Of the wall clock, from 5 s on. Positive: ahead.",
              kGauge, absl::ToDoubleSeconds(report.clock_error));
  AddRequests(report, page);
  AddCopiesAndMoves(overview, assessment, roster, page);
  AddLedShards(overview, roster, page);
  AddTraffic(report, page);
  AddSlowNodes(overview, roster, page);
  page.Add(node);
  return page.Take();
}

}  // namespace clusterkit
