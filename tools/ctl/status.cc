// clusterkit-ctl status.

#include <algorithm>
#include <iostream>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "admin/commands/commands.h"
#include "admin/overview/group_summary.h"
#include "admin/overview/overview_json.h"
#include "ctl/flags.h"
#include "ctl/terminal.h"

namespace clusterkit::ctl {
namespace {

using Table = std::vector<std::vector<std::string>>;

void SayTable(const Table& rows) {
  const auto width = [](const std::string& text) {
    return static_cast<size_t>(
        std::ranges::count_if(text, [](char c) { return (c & 0xc0) != 0x80; }));
  };
  std::vector<size_t> widths(rows.front().size());
  for (const auto& row : rows) {
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], width(row[i]));
  }
  Say("");
  for (const auto& row : rows) {
    std::string line;
    for (size_t i = 0; i < row.size(); ++i)
      absl::StrAppend(&line, row[i], std::string(widths[i] + 2 - width(row[i]), ' '));
    absl::StripTrailingAsciiWhitespace(&line);
    Say(line);
  }
}

void SayCluster(const Overview& overview, const admin::Roster& roster) {
  const std::string& name = overview.cluster_name();
  Say(absl::StrCat("cluster ", name.empty() ? "" : name + " ", "as ",
                   roster.NameOf(overview.self()),
                   " sees it: ", admin::Counted(overview.nodes_size(), "node", "nodes"), ", ",
                   admin::Counted(overview.shards_size(), "shard", "shards"), ", ",
                   admin::Counted(overview.copies(), "copy", "copies"), " wanted, ",
                   overview.min_copies(), " needed"));
}

const char* VoteOf(const Overview::Node& node, const Overview& overview) {
  if (node.id() == overview.record().controller()) return "controller";
  return node.voter() ? "voter" : "-";
}

std::string ConditionOf(const Overview::Node& node) {
  if (admin::IsOnline(node) && node.slow_ms() > 0) return "slow";
  return admin::IsOnline(node) && node.distant() ? "far" : admin::Word(node.health());
}

void SayNodes(const Overview& overview, const admin::Roster& roster) {
  Table rows = {{"NODE", "ID", "ZONE", "HEALTH", "PRIMARIES", "COPIES", "DATA", "VOTE"}};
  for (const Overview::Node& node : overview.nodes()) {
    const admin::Roster::Load load = roster.LoadOf(node.id());
    rows.push_back({roster.NameOf(node.id()), admin::ShortId(node.id()),
                    node.zone().empty() ? "-" : admin::Printable(node.zone()), ConditionOf(node),
                    absl::StrCat(load.primaries), absl::StrCat(load.copies),
                    load.bytes == 0 ? "-" : BytesText(load.bytes), VoteOf(node, overview)});
  }
  SayTable(rows);
}

void SayGroup(const Overview& overview, const admin::Roster& roster,
              const admin::GroupSummary& group) {
  const std::string& name = overview.cluster_name();
  std::vector<std::string> facts = {admin::Counted(overview.nodes_size(), "member", "members")};
  if (group.partitions.stated() != 0)
    facts.push_back(admin::Counted(group.partitions.stated(), "partition", "partitions"));
  if (overview.has_group_state()) {
    const uint64_t version = overview.group_state().config_version();
    facts.push_back(version == 0 ? "no configuration"
                                 : absl::StrCat("configuration version ", version));
  }
  const std::string arbiter = admin::ArbiterWord(overview);
  facts.emplace_back(arbiter == "none" ? "no arbiter"
                     : arbiter == "ok" ? "an arbiter"
                                       : "an arbiter in trouble");
  Say(absl::StrCat("group ", name.empty() ? "" : name + " ", "as ", roster.NameOf(overview.self()),
                   " sees it: ", absl::StrJoin(facts, ", ")));
}

// Only a member itself knows its tokens.
std::string TokenText(const admin::GroupSummary::Member& member) {
  const Overview::Own& own = member.node->own();
  if (own.holding().slots() > 0) return absl::StrCat(own.holding().greatest_token());
  if (own.has_holding() || member.slots.Empty()) return "-";
  const uint64_t bound = member.node->member().token_bound();
  return bound == 0 ? "?" : absl::StrCat("<=", bound);
}

// Scripts read this table by its columns, which therefore stay as they are.
void SayMembers(const Overview& overview, const admin::Roster& roster,
                const admin::GroupSummary& group) {
  Table rows = {{"MEMBER", "ID", "ZONE", "HEALTH", "SLOTS", "VOTE"}};
  for (const admin::GroupSummary::Member& member : group.members) {
    const Overview::Node& node = *member.node;
    rows.push_back(
        {roster.NameOf(node.id()), admin::ShortId(node.id()),
         node.zone().empty() ? "-" : admin::Printable(node.zone()), admin::Word(node.health()),
         absl::StrCat(member.served == 0 ? 0 : member.slots.Count()), VoteOf(node, overview)});
  }
  SayTable(rows);
}

void SayShares(const admin::GroupSummary& group) {
  const bool in_partitions = group.partitions.stated() != 0;
  Table rows = {{"ID", "STATE"}};
  if (in_partitions) rows.back().emplace_back("PARTITIONS");
  rows.back().insert(rows.back().end(), {"WEIGHT", "TOKEN"});
  for (const admin::GroupSummary::Member& member : group.members) {
    const bool idle = member.served == 0 && !member.slots.Empty();
    std::vector<std::string>& row = rows.emplace_back();
    row.push_back(admin::ShortId(member.node->id()));
    row.push_back(absl::StrCat(member.StateWord(), idle ? " (not serving)" : ""));
    if (in_partitions)
      row.push_back(absl::StrCat(idle ? 0 : group.partitions.Within(member.slots).Count()));
    row.push_back(member.weight ? absl::StrCat(*member.weight) : "?");
    row.push_back(TokenText(member));
  }
  SayTable(rows);
}

void SayMetadata(const Overview& overview) {
  Table rows = {{"ID", "METADATA"}};
  for (const Overview::Node& node : overview.nodes()) {
    if (!node.metadata().empty())
      rows.push_back({admin::ShortId(node.id()), admin::MetadataText(node)});
  }
  if (rows.size() > 1) SayTable(rows);
}

void SayShards(const Overview& overview, const admin::Roster& roster) {
  if (overview.shards().empty()) return;
  Table rows = {{"SHARD", "SLOTS", "DATA", "IN-SYNC", "LAG", "PRIMARY", "REPLICAS"}};
  const auto is_asked = [](const auto& shard) { return shard.requests_per_second() > 0; };
  const bool traffic = std::ranges::any_of(overview.shards(), is_asked);
  if (traffic) rows.back().insert(rows.back().end(), {"REQUESTS", "LATENCY"});
  for (const Overview::Shard& shard : overview.shards()) {
    uint64_t lag = 0;
    std::string primary;
    std::vector<std::string> replicas;
    for (const Overview::Copy& copy : shard.copies()) {
      lag = std::max(lag, copy.lag());
      std::string& name = copy.node() == shard.primary() ? primary : replicas.emplace_back();
      name = roster.NameOf(copy.node());
      if (roster.Lives(copy)) continue;
      const std::string state = roster.IsUsable(copy) ? "far" : admin::Word(copy.state());
      absl::StrAppend(&name, "(", roster.IsOnline(copy.node()) ? state : "away", ")");
    }
    std::ranges::sort(replicas);
    const std::string slots =
        shard.slots_size() <= 4 ? admin::RangesText(shard.slots())
                                : absl::StrCat(admin::SlotsIn(shard.slots()).Count(), " scattered");
    rows.push_back({admin::ShortId(shard.id()), slots,
                    shard.bytes() == 0 ? "-" : BytesText(shard.bytes()),
                    absl::StrCat(roster.CountLiving(shard)), shard.led() ? absl::StrCat(lag) : "?",
                    primary, absl::StrJoin(replicas, " ")});
    if (!is_asked(shard)) continue;
    rows.back().push_back(absl::StrCat(shard.requests_per_second(), "/s"));
    rows.back().push_back(absl::FormatDuration(absl::Microseconds(shard.mean_latency_us())));
  }
  SayTable(rows);
}

}  // namespace

bool WantsJson() { return flags().json; }

void ExplainInJson(const absl::Status& error) {
  if (WantsJson()) std::cout << admin::NoOverviewJson(std::string(error.message())) << "\n";
}

Exit ShowStatus(Session& session, const Arguments& /*arguments*/) {
  using State = admin::Assessment::State;
  const absl::StatusOr<Overview> overview = session.Look();
  if (!overview.ok()) {
    ExplainInJson(overview.status());
    Fail(overview.status());
    return Exit::kNoAnswer;
  }
  const admin::Assessment assessment = admin::Assess(*overview);
  if (WantsJson()) {
    std::cout << admin::OverviewJson(*overview, assessment) << "\n";
  } else {
    const admin::Roster roster(*overview);
    if (overview->group()) {
      const admin::GroupSummary group = admin::SummaryOfGroup(*overview);
      SayGroup(*overview, roster, group);
      SayMembers(*overview, roster, group);
      SayShares(group);
    } else {
      SayCluster(*overview, roster);
      SayNodes(*overview, roster);
      SayShards(*overview, roster);
    }
    SayMetadata(*overview);
    if (!assessment.moves.empty()) Say("");
    for (const admin::Assessment::Move& move : assessment.moves)
      Say(move.percent ? absl::StrCat(move.text, ", ", *move.percent, " % done") : move.text);
    Say("");
    SayVerdict(session, assessment);
  }
  if (assessment.state == State::kOk) return Exit::kDone;
  return assessment.state == State::kDown ? Exit::kDown : Exit::kRefused;
}

}  // namespace clusterkit::ctl
