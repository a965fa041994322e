// What placement says in words: its findings, and the lines for its steps.

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/strings/str_cat.h"
#include "controller/placement/draft_layout.h"
#include "events/notice_words.h"

namespace clusterkit::placement {
namespace {

template <typename Id>
std::string Abbreviated(const Id& id) {
  return id.ToHex().substr(0, 8);
}

// "shard a", "shards a, b", "shards a, b, c and 9 more".
template <typename Id>
std::string Listed(const char* noun, const std::vector<Id>& ids, size_t most = 3) {
  std::string text = absl::StrCat(noun, ids.size() == 1 ? "" : "s");
  for (size_t i = 0; i < std::min(ids.size(), most); ++i)
    absl::StrAppend(&text, i == 0 ? " " : ", ", Abbreviated(ids[i]));
  if (ids.size() > most) absl::StrAppend(&text, " and ", ids.size() - most, " more");
  return text;
}

std::string Amount(uint64_t bytes) {
  if (bytes < uint64_t{10} << 10) return absl::StrCat(bytes, " bytes");
  if (bytes < uint64_t{10} << 20) return absl::StrCat(bytes >> 10, " KiB");
  if (bytes < uint64_t{10} << 30) return absl::StrCat(bytes >> 20, " MiB");
  return absl::StrCat(bytes >> 30, " GiB");
}

std::string Wording(const Finding& finding, const Policy& policy) {
  const std::string shards = Listed("shard", finding.shards);
  const std::string nodes = Listed("node", finding.nodes);
  switch (finding.kind) {
    case Finding::Kind::kNoLivingCopy:
      return absl::StrCat("no copy of ", shards, " is online and in sync: bring one back");
    case Finding::Kind::kBelowMinCopies:
      return absl::StrCat("fewer than ", policy.min_copies, " copies of ", shards, kTooFewInSync);
    case Finding::Kind::kLeaveRefused:
      return absl::StrCat(nodes, " cannot leave, as fewer than ", policy.min_copies, " copies of ",
                          shards, " would be left: add a node first, or lower min_copies");
    case Finding::Kind::kTooFewNodes:
      return absl::StrCat("too few nodes have room for ", policy.copies, " copies of ", shards,
                          ": add a node, or ask for fewer copies");
    case Finding::Kind::kCrowded:
      return absl::StrCat("copies of ", shards, kCopiesCrowded);
    case Finding::Kind::kNodesAway:
      return absl::StrCat("waiting for ", nodes, ": copies are replaced after an absence of ",
                          absl::FormatDuration(policy.replace_after));
    case Finding::Kind::kPaused:
      break;
  }
  return "placement is paused: nothing is repaired or moved until it is resumed";
}

bool IsCrowded(const DraftLayout& draft, const DraftShard& shard, size_t zones) {
  absl::btree_set<size_t> used;
  bool shares_zone = false;
  for (const SiteIndex site : shard.kept) {
    const Crowding crowding = draft.CrowdingAt(site, shard.kept);
    if (crowding.host > 0) return true;
    shares_zone = shares_zone || crowding.zone > 0;
  }
  if (!shares_zone) return false;
  for (const SiteIndex site : shard.kept) used.insert(draft.sites[site].zone);
  return used.size() < zones;
}

}  // namespace

std::vector<Finding> FindingsOf(const DraftLayout& draft) {
  using Kind = Finding::Kind;
  Finding lost{Kind::kNoLivingCopy}, weak{Kind::kBelowMinCopies}, refused{Kind::kLeaveRefused},
      lacking{Kind::kTooFewNodes}, crowded{Kind::kCrowded}, away{Kind::kNodesAway};
  absl::btree_set<size_t> zones;
  for (const Site& site : draft.sites) {
    if (site.Stays()) zones.insert(site.zone);
    if (site.refused) refused.nodes.push_back(site.member->id);
    if (site.Stays() && !site.online) away.nodes.push_back(site.member->id);
  }
  for (const ShardIndex shard : draft.pinned)
    refused.shards.push_back(draft.shards[shard].input->id);
  for (const DraftShard& shard : draft.shards) {
    const size_t living = draft.Living(shard);
    if (living < draft.needed()) (living == 0 ? lost : weak).shards.push_back(shard.input->id);
    const size_t missing = draft.wanted() - shard.kept.size();
    if (draft.PlacesFor(shard, missing) < missing) lacking.shards.push_back(shard.input->id);
    if (IsCrowded(draft, shard, zones.size())) crowded.shards.push_back(shard.input->id);
  }

  std::vector<Finding> findings;
  for (Finding* finding : {&lost, &weak, &refused, &lacking, &crowded, &away}) {
    if (!finding->nodes.empty() || !finding->shards.empty())
      findings.push_back(std::move(*finding));
  }
  if (draft.policy().paused) findings.push_back({Kind::kPaused});
  for (Finding& finding : findings) finding.text = Wording(finding, draft.policy());
  return findings;
}

std::string Describe(Reason reason) {
  switch (reason) {
    case Reason::kBelowMinCopies:
      return "too few copies live for safe writes";
    case Reason::kMissingCopy:
      return "a copy is missing";
    case Reason::kNodeGone:
      return "a node is gone";
    case Reason::kNodeLeaving:
      return "a node is leaving";
    case Reason::kSurplus:
      return "a copy is no longer needed";
    case Reason::kSpread:
      return "copies share a zone or a host";
    case Reason::kTooFewShards:
      return "there are too few shards for the nodes";
    case Reason::kLoad:
      return "the requests are uneven";
    case Reason::kBalance:
      return "the load is uneven";
  }
  return "unknown";
}

std::string Describe(const Step& step) {
  std::string action;
  if (const auto* add = std::get_if<AddCopy>(&step.action)) {
    action = absl::StrCat("copy ", Amount(step.bytes), " to node ", Abbreviated(add->node));
    if (add->replaces) absl::StrAppend(&action, " in place of ", Abbreviated(*add->replaces));
  } else if (const auto* remove = std::get_if<RemoveCopy>(&step.action)) {
    action = absl::StrCat("remove the copy on node ", Abbreviated(remove->node));
  } else if (const auto* handover = std::get_if<HandOver>(&step.action)) {
    action = absl::StrCat("hand over to node ", Abbreviated(handover->node));
  } else if (const auto* split = std::get_if<Split>(&step.action)) {
    int64_t slots = 0;
    for (const SlotRange& range : split->slots) slots += range.last.value - range.first.value + 1;
    action = absl::StrCat("move ", slots, slots == 1 ? " slot" : " slots", " to the new shard ",
                          Abbreviated(split->new_shard), " on ", Listed("node", split->nodes, 5));
  }
  return absl::StrCat("shard ", Abbreviated(step.shard), ": ", action, ", because ",
                      Describe(step.reason));
}

std::string Describe(const Finding& finding) { return finding.text; }

std::string Describe(const Forecast& forecast) {
  if (forecast.steps.empty()) return "no step is to be taken";
  std::string text = absl::StrCat(forecast.steps.size(),
                                  forecast.steps.size() == 1 ? " step moves " : " steps move ",
                                  Amount(forecast.bytes));
  const absl::Duration seconds = absl::Trunc(forecast.least_time, absl::Seconds(1));
  if (seconds > absl::ZeroDuration())
    absl::StrAppend(&text, " in at least ", absl::FormatDuration(seconds));
  return text;
}

}  // namespace clusterkit::placement
