// What is wrong with the shares of a group, and what moves.

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "admin/overview/findings.h"
#include "admin/overview/group_summary.h"

namespace clusterkit::admin {
namespace {

// "a", "a, b", "a, b, c and 9 more".
std::string FewNames(std::vector<std::string> names) {
  constexpr size_t kMost = 3;
  const size_t more = names.size() - std::min(names.size(), kMost);
  names.resize(names.size() - more);
  return absl::StrJoin(names, ", ") + (more > 0 ? absl::StrCat(" and ", more, " more") : "");
}

void LookAtOwners(const Overview& overview, const Roster& roster, const GroupSummary& group,
                  Findings& findings) {
  using State = Assessment::State;
  const auto yields = [](const auto& member) { return member.IsPresent() && member.yields; };
  const auto yielder = std::ranges::find_if(group.members, yields);
  if (yielder != group.members.end() &&
      std::ranges::none_of(group.members, &GroupSummary::Member::TakesSlots)) {
    return findings.Add(State::kDown, "all members yield or cannot work, so none takes the slots",
                        "if the workers yield by themselves, mend what they lack, such as their "
                        "database; otherwise let a member take slots again",
                        "take " + ShortId(yielder->node->id()));
  }
  for (const Overview::GroupState::Fence& fence : overview.group_state().fences()) {
    findings.Add(
        State::kDegraded,
        absl::StrCat(Counted(fence.slots(), "slot waits", "slots wait"),
                     " for the end of the lease of member ", roster.NameOf(fence.member())),
        "wait: the other members get them within seconds");
  }
  if (group.unowned == kSlotCount) {
    const auto lacks_arbiter = [](const Overview::Node& node) {
      return !node.own().arbiter_trouble().empty();
    };
    return findings.Add(State::kDown,
                        absl::StrCat("none of the ", kSlotCount, " slots has an owner"),
                        std::ranges::any_of(overview.nodes(), lacks_arbiter)
                            ? "check the arbiter's store and the way to it"
                            : "wait a few seconds; if it lasts, the controller's log says why no "
                              "member takes them");
  }
  if (group.unowned <= group.fenced) return;
  findings.Add(
      State::kDegraded,
      Counted(group.unowned - group.fenced, "slot has", "slots have") + " no owner just now",
      "wait a few seconds; if it lasts, the controller's log says which member cannot take them");
}

void LookAtPartitions(const Roster& roster, const GroupSummary& group, Findings& findings) {
  if (!group.partitions_differ) return;
  std::map<int, std::vector<std::string>> names;
  for (const GroupSummary::Member& member : group.members) {
    if (member.partitions && member.IsPresent())
      names[*member.partitions].push_back(roster.NameOf(member.node->id()));
  }
  std::vector<std::string> parts;
  parts.reserve(names.size());
  for (const auto& [number, members] : names) {
    parts.push_back(
        absl::StrCat(number == 0 ? "none" : absl::StrCat(number), " at ", FewNames(members)));
  }
  findings.Add(Assessment::State::kDegraded,
               "the members differ in their number of partitions: " + absl::StrJoin(parts, "; "),
               "only those with the most common number get slots, so start all with the same");
}

void LookAtMember(const GroupSummary::Member& member, const std::string& name, Findings& findings) {
  constexpr Assessment::State kNote = Assessment::State::kOk;
  if (!IsOnline(*member.node)) return;
  if (member.leaves) {
    findings.Add(kNote, name + " gives up its slots, and will leave");
  } else if (member.yields) {
    findings.Add(kNote, name + " yields, so it takes no slots", "to give it a share again",
                 "take " + ShortId(member.node->id()));
  }
  if (member.releasing == 0) return;
  findings.Add(
      kNote, absl::StrCat(name, " has yet to release ", Counted(member.releasing, "slot", "slots")),
      "wait: they move when its open requests have ended");
}

}  // namespace

void LookAtGroup(const Overview& overview, const Roster& roster, Findings& findings) {
  const GroupSummary group = SummaryOfGroup(overview);
  // Without a majority no slot has an owner, and the finding about the voters has the way out.
  if (overview.spare_voters() >= 0) LookAtOwners(overview, roster, group, findings);
  LookAtPartitions(roster, group, findings);
  for (const GroupSummary::Member& member : group.members)
    LookAtMember(member, "member " + roster.NameOf(member.node->id()), findings);
}

}  // namespace clusterkit::admin
