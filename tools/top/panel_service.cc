// A service: its state, its nodes with their zones, and its shards.

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "top/panels.h"

namespace clusterkit_top {

Style StyleOfLevel(const std::string& level) {
  if (level == "ok" || level == "online") return kGood;
  if (level == "note") return kInfo;
  return level == "down" || level == "failed" ? kBad : kWarn;
}

Lines Table(const char* title, const Line& head, const Lines& rows, size_t height, size_t kept) {
  constexpr size_t kHeads = 2;
  if (height <= kHeads || rows.empty()) return {};
  const size_t room = std::min(height - kHeads, rows.size());
  const size_t first = kept < room ? 0 : kept + 1 - room;
  const std::string more =
      room < rows.size() ? absl::StrCat(first + 1, " to ", first + room, " of ", rows.size()) : "";
  Lines lines = {Heading(title, more), head};
  for (size_t i = first; i < first + room; ++i) lines.push_back(rows[i]);
  return lines;
}

Lines ServiceStateLines(const View& view, const Status& status) {
  const Service& service = *status.service;
  const std::string survives =
      service.survives < 0
          ? "some slots take no safe writes"
          : "survives " + Counted(static_cast<uint64_t>(service.survives), "more failure");
  const Cluster cluster = status.cluster.value_or(Cluster());
  return {
      Line(absl::StrCat("service ", service.state, ": ", survives), StyleOfLevel(service.state)),
      Line(absl::StrCat(service.cluster_name.empty() ? "" : service.cluster_name + ": ",
                        Counted(service.shards.size(), "shard"), ", copies wanted ", service.copies,
                        ", needed ", service.min_copies),
           kText),
      Line(absl::StrCat(Counted(service.nodes.size(), "node"), ", ", cluster.quorum, " of ",
                        Counted(cluster.voters, "voter"), " decide"),
           kText),
      Line(absl::StrCat("this node: up ", Span(status.server.uptime_ms), ", ",
                        Counted(service.requests, "request"), ", ", Rate(view.RequestRate()),
                        " a second, ", service.waiting, " waiting"),
           kSoft)};
}

Lines ServiceNowPanel(const Service& service) {
  constexpr size_t kMostOfEach = 6;
  Lines lines;
  for (size_t i = 0; i < std::min(service.findings.size(), kMostOfEach); ++i) {
    const Service::Finding& finding = service.findings[i];
    lines.emplace_back(finding.text, StyleOfLevel(finding.level));
    if (!finding.remedy.empty()) lines.emplace_back("  " + finding.remedy, kSoft);
  }
  for (size_t i = 0; i < std::min(service.moves.size(), kMostOfEach); ++i)
    lines.emplace_back(service.moves[i], kInfo);
  return lines;
}

Lines ServiceNodesPanel(const Scene& scene, const Status& status, size_t height) {
  constexpr size_t kAddress = 24, kZone = 14, kWord = 10;
  const Service& service = *status.service;
  Line head;
  head.AddLeft("  node", kAddress + 3, kSoft)
      .AddLeft("zone", kZone + 1, kSoft)
      .AddLeft("health", kWord, kSoft);
  head.AddRight("primaries", kWord, kSoft).AddRight("copies", kWord, kSoft).Add("  vote", kSoft);
  Lines rows;
  size_t selected = 0;
  // In the order in which the arrows go through them.
  for (const Node* node : Sorted(status, scene.ui.sort, scene.shards)) {
    const auto host =
        std::find_if(service.nodes.begin(), service.nodes.end(),
                     [node](const Service::Host& each) { return each.id == node->id; });
    if (host == service.nodes.end()) continue;
    Line& row = rows.emplace_back(node->id == scene.ui.node ? "> "
                                  : node->self              ? "* "
                                                            : "  ",
                                  kText);
    row.AddLeft(NameOf(*node), kAddress, node->self ? kBold : kText).Add(" ");
    row.AddLeft(host->zone.empty() ? "-" : host->zone, kZone).Add(" ");
    row.AddLeft(host->health, kWord, StyleOfLevel(host->health));
    row.AddRight(absl::StrCat(host->primaries), kWord).AddRight(absl::StrCat(host->copies), kWord);
    row.Add(host->voter ? "  voter" : "");
    if (node->id != scene.ui.node) continue;
    row.Mark();
    selected = rows.size() - 1;
  }
  return Table("NODES", head, rows, height, selected);
}

Lines ShardsPanel(const Status& status, size_t height) {
  constexpr size_t kId = 8, kRanges = 13, kFigure = 8;
  const Service& service = *status.service;
  std::vector<const Service::Shard*> shards;
  shards.reserve(service.shards.size());
  for (const Service::Shard& shard : service.shards) shards.push_back(&shard);
  // The weakest come first, so that they are seen on a small screen.
  std::stable_sort(shards.begin(), shards.end(), [&](const auto* a, const auto* b) {
    return std::min(a->in_sync, service.copies) < std::min(b->in_sync, service.copies);
  });
  Line head;
  head.AddLeft("  shard", kId + 4, kSoft)
      .AddLeft("slots", kRanges, kSoft)
      .AddRight("in-sync", kFigure, kSoft);
  head.AddRight("lag", kFigure, kSoft).Add("  primary, replicas", kSoft);
  Lines rows;
  for (const Service::Shard* shard : shards) {
    const Style strength = shard->in_sync < service.min_copies ? kBad
                           : shard->in_sync < service.copies   ? kWarn
                                                               : kText;
    Line& row = rows.emplace_back("  ", kText);
    row.AddLeft(shard->id.substr(0, kId), kId + 2).AddLeft(Ranges(shard->slots), kRanges);
    row.AddRight(absl::StrCat(shard->in_sync), kFigure, strength);
    row.AddRight(shard->lag.has_value() ? absl::StrCat(*shard->lag) : "", kFigure);
    row.Add("  " + NameOf(status, shard->primary), kBold);
    for (const Service::Copy& copy : shard->copies) {
      if (copy.node == shard->primary) continue;
      const Node* node = Find(status, copy.node);
      const std::string state =
          node != nullptr && node->health == Health::kOnline ? copy.state : "away";
      const bool fine = state == "in-sync";
      row.Add(absl::StrCat(" ", NameOf(status, copy.node), fine ? "" : "(" + state + ")"),
              fine ? kSoft : kWarn);
    }
  }
  return Table("SHARDS", head, rows, height, 0);
}

}  // namespace clusterkit_top
