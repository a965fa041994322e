// A group: its state, and its members with their shares and tokens.

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "top/panels.h"

namespace clusterkit_top {
namespace {

const Group::Member* FindMember(const Status& status, const std::string& id) {
  if (!status.group.has_value()) return nullptr;
  const auto found = std::ranges::find(status.group->members, id, &Group::Member::id);
  return found == status.group->members.end() ? nullptr : &*found;
}

// Null unless the member itself is among those that are asked, and answers.
const Group::Member* InItsOwnView(const Scene& scene, const std::string& id) {
  for (const View& view : scene.views) {
    const Node* self = view.Answers() && view.status.has_value() ? Self(*view.status) : nullptr;
    if (self != nullptr && self->id == id) return FindMember(*view.status, id);
  }
  return nullptr;
}

std::string TokenText(const Group::Member& member, const Group::Member* own) {
  if (own != nullptr) return own->token.has_value() ? absl::StrCat(*own->token) : "-";
  return member.token_bound.has_value() ? absl::StrCat("<=", *member.token_bound) : "-";
}

std::string SharedLine(const Group& group) {
  const int64_t version = group.config_version.value_or(0);
  return absl::StrCat(
      version == 0 ? "no configuration" : absl::StrCat("configuration version ", version),
      group.arbiter == "none" ? ", no arbiter"
      : group.arbiter == "ok" ? ", an arbiter"
                              : ", an arbiter in trouble");
}

}  // namespace

Lines GroupStateLines(const Status& status) {
  const Service& verdict = *status.service;
  const Group& group = *status.group;
  const Cluster cluster = status.cluster.value_or(Cluster());
  const std::string survives =
      verdict.survives < 0
          ? "no slot has an owner"
          : "survives " + Counted(static_cast<uint64_t>(verdict.survives), "more failure");
  const int64_t lease_ms = cluster.lease_ms.value_or(-1);
  const std::string partitions =
      group.partitions == 0 ? ""
                            : ", " + Counted(static_cast<uint64_t>(group.partitions), "partition");
  return {Line(absl::StrCat("group ", verdict.state, ": ", survives), StyleOfLevel(verdict.state)),
          Line(absl::StrCat(verdict.cluster_name.empty() ? "" : verdict.cluster_name + ": ",
                            Counted(group.members.size(), "member"), ", ", cluster.quorum, " of ",
                            Counted(cluster.voters, "voter"), " decide"),
               kText),
          Line(absl::StrCat(clusterkit::kSlotCount - group.unowned, " of ", clusterkit::kSlotCount,
                            " slots have an owner", partitions),
               group.unowned == 0 ? kText : kBad),
          Line(SharedLine(group), kText),
          Line(absl::StrCat("this member: up ", Span(status.server.uptime_ms), ", ",
                            lease_ms < 0 ? "no lease" : "lease " + Span(lease_ms)),
               kSoft)};
}

Lines MembersPanel(const Scene& scene, const Status& status, size_t height) {
  constexpr size_t kAddress = 21, kState = 9, kShare = 11, kFigure = 8, kToken = 20, kVote = 12;
  const Group& group = *status.group;
  Line head;
  head.AddLeft("  member", kAddress + 3, kSoft).AddLeft("state", kState, kSoft);
  head.AddRight(group.partitions == 0 ? "slots" : "partitions", kShare, kSoft);
  head.AddRight("release", kFigure, kSoft).AddRight("weight", kFigure, kSoft);
  head.AddRight("token", kToken, kSoft).AddLeft("  vote", kVote + 2, kSoft).Add("zone", kSoft);
  Lines rows;
  size_t selected = 0;
  for (const Node* node : Sorted(status, scene.ui.sort, scene.shards)) {
    const Group::Member* member = FindMember(status, node->id);
    if (member == nullptr) continue;
    const Group::Member* own = InItsOwnView(scene, node->id);
    Line& row = rows.emplace_back(node->id == scene.ui.node ? "> "
                                  : node->self              ? "* "
                                                            : "  ",
                                  kText);
    row.AddLeft(NameOf(*node), kAddress, node->self ? kBold : kText).Add(" ");
    row.AddLeft(member->state, kState, StyleOfLevel(member->state));
    const int share = group.partitions == 0 ? member->slots : member->partitions;
    row.AddRight(absl::StrCat(member->served == 0 ? 0 : share), kShare,
                 member->served < member->slots ? kBad : kText);
    row.AddRight(member->releasing == 0 ? "-" : absl::StrCat(member->releasing), kFigure);
    const std::optional<int64_t> weight = (own != nullptr ? own : member)->weight;
    row.AddRight(weight ? absl::StrCat(*weight) : "?", kFigure);
    row.AddRight(TokenText(*member, own), kToken, own != nullptr ? kText : kSoft).Add("  ");
    row.AddLeft(node->id == group.controller ? "controller" : member->voter ? "voter" : "-", kVote);
    row.Add(member->zone.empty() ? "-" : member->zone).Add(member->metadata, kSoft);
    if (node->id != scene.ui.node) continue;
    row.Mark();
    selected = rows.size() - 1;
  }
  return Table("MEMBERS", head, rows, height, selected);
}

}  // namespace clusterkit_top
