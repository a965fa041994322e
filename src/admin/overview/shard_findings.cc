// What is wrong with the shards of a service, and what moves.

#include <algorithm>
#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "admin/overview/findings.h"
#include "clusterkit/cluster_view.h"
#include "view/zone.h"

namespace clusterkit::admin {
namespace {

// "shard a", "shards a, b", "shards a, b, c and 9 more".
std::string ShardsText(const std::vector<std::string>& ids) {
  constexpr size_t kMost = 3;
  std::string text = ids.size() == 1 ? "shard" : "shards";
  for (size_t i = 0; i < std::min(ids.size(), kMost); ++i)
    absl::StrAppend(&text, i == 0 ? " " : ", ", ShortId(ids[i]));
  if (ids.size() > kMost) absl::StrAppend(&text, " and ", ids.size() - kMost, " more");
  return text;
}

// A copy that is not in sync yet may already take the writes.
bool LacksZone(const Overview::Shard& shard, const Roster& roster) {
  const Overview::Node* primary = roster.Find(shard.primary());
  if (primary == nullptr || primary->own().min_zones() < 2) return false;
  return std::ranges::none_of(shard.copies(), [&](const Overview::Copy& copy) {
    if (!roster.IsOnline(copy.node()) || copy.unconfirmed()) return false;
    const std::string zone = ZoneKey(roster.Find(copy.node())->zone());
    return !zone.empty() && zone != ZoneKey(primary->zone());
  });
}

// A copy that has restarted leads only with a majority of its in-sync set.
bool AwaitsProof(const Overview& overview, const Overview::Shard& shard, int living) {
  return !overview.group() && overview.spare_voters() >= 0 &&
         ptrdiff_t{2} * living <=
             std::ranges::count(shard.copies(), Overview::Copy::IN_SYNC, &Overview::Copy::state);
}

}  // namespace

void LookAtShards(const Overview& overview, const Roster& roster, bool paused, Findings& findings) {
  using State = Assessment::State;
  const int min_copies = static_cast<int>(overview.min_copies());
  const int holders = static_cast<int>(std::ranges::count_if(
      overview.nodes(), [](const Overview::Node& node) { return !node.witness(); }));
  const int wanted = static_cast<int>(std::min<size_t>(overview.copies(), kMaxCopies));
  std::vector<std::string> lost, unproven, weak, confined, unled, lacking, few, tainted, restoring;
  size_t with_slots = 0;
  SlotSet owned;
  for (const Overview::Shard& shard : overview.shards()) {
    if (shard.slots().empty()) continue;  // No client depends on it yet.
    owned.Add(SlotsIn(shard.slots()));
    ++with_slots;
    const int living = roster.CountLiving(shard);
    const Overview::Node* primary = roster.Find(shard.primary());
    // A copy that is handed over counts as led, since its clients only wait for a moment.
    const bool idle = primary != nullptr && primary->has_own() && !shard.led();
    const int possible = !overview.group() ? holders : shard.copies_size();
    if (living > 0 && LacksZone(shard, roster)) {
      confined.push_back(shard.id());
    } else if (idle && living > 0 && AwaitsProof(overview, shard, living)) {
      unproven.push_back(shard.id());
    } else if (living < min_copies) {
      (living == 0 ? lost : weak).push_back(shard.id());
    } else if (!roster.IsOnline(shard.primary()) || (idle && shard.successor().empty())) {
      unled.push_back(shard.id());
    } else if (roster.CountUsable(shard) < std::min(wanted, possible)) {
      lacking.push_back(shard.id());
    } else if (roster.CountUsable(shard) < wanted) {
      few.push_back(shard.id());
    }
    if (shard.restoring()) restoring.push_back(shard.id());
    if (shard.tainted()) tainted.push_back(shard.id());
  }
  if (owned.Count() < kSlotCount) {
    findings.AddRecovery(absl::StrCat(kSlotCount - owned.Count(), " slots have no shard"),
                         "wait for the founding; if their shard is gone for good");
  }
  if (!restoring.empty()) {
    findings.Add(State::kDown,
                 absl::StrCat("the restore of ", ShardsText(restoring), " has not ended"),
                 "wait; if a primary's log says that it lacks the backup, start it with the same "
                 "--restore");
  }
  if (!lost.empty()) {
    findings.AddRecovery(absl::StrCat("no copy of ", ShardsText(lost), " is online and in sync"),
                         "start a node that has one; if all are gone for good");
  }
  if (!unproven.empty()) {
    findings.AddRecovery(
        absl::StrCat("no copy of ", ShardsText(unproven),
                     " leads, and too few are online to vouch for a restarted one"),
        "start the nodes that are away; if they are gone for good");
  }
  if (!weak.empty()) {
    const bool all_here = std::ranges::all_of(overview.nodes(), admin::IsOnline);
    const auto here = std::ranges::count_if(overview.nodes(), [](const Overview::Node& node) {
      return admin::IsOnline(node) && !node.witness();
    });
    findings.Add(
        State::kDown,
        absl::StrCat("fewer than ", min_copies, " copies of ", ShardsText(weak),
                     " are online and in sync, so safe requests are refused"),
        all_here && holders >= min_copies ? "wait until the copies have caught up"
        : !overview.group() && here >= min_copies && !paused
            ? "wait: other nodes get copies; or start the nodes that are away"
            : "start the nodes that are away, or a new node; copies then catch up by themselves");
  }
  if (!confined.empty()) {
    findings.Add(State::kDown,
                 absl::StrCat("no second zone has a copy of ", ShardsText(confined),
                              " online, so safe requests are refused"),
                 "start a node in another zone, or restart the nodes with --min-zones=1");
  }
  if (!unled.empty()) {
    findings.Add(unled.size() == with_slots ? State::kDown : State::kDegraded,
                 absl::StrCat("no primary serves ", ShardsText(unled), " just now"),
                 "wait for the failover");
  }
  if (!lacking.empty()) {
    findings.Add(State::kDegraded,
                 absl::StrCat("fewer than ", wanted, " copies of ", ShardsText(lacking),
                              " are online and in sync"),
                 paused ? "no copy is made while placement is paused" : "", paused ? "resume" : "");
  }
  if (!few.empty()) {
    findings.Add(State::kOk,
                 absl::StrCat("too few nodes for ", wanted, " copies of ", ShardsText(few)),
                 "start another node");
  }
  if (!tainted.empty()) {
    findings.Add(State::kOk,
                 absl::StrCat("a recovery may have given up writes of ", ShardsText(tainted)));
  }
}

std::vector<Assessment::Move> MovesIn(const Overview& overview) {
  const Roster roster(overview);
  std::set<std::string> parents;
  for (const Overview::Shard& shard : overview.shards()) parents.insert(shard.split_from());
  std::vector<Assessment::Move> moves;
  for (const Overview::Shard& shard : overview.shards()) {
    const auto add = [&](const char* kind, const auto&... text) -> Assessment::Move& {
      return moves.emplace_back(Assessment::Move{
          kind, Printable(shard.id()), absl::StrCat("shard ", ShortId(shard.id()), ": ", text...)});
    };
    const int64_t slots = SlotsIn(shard.slots()).Count();
    for (const Overview::Copy& copy : shard.copies()) {
      if (copy.state() != Overview::Copy::FILLING && copy.slots_to_copy() == 0) continue;
      // The copy waits until its node is back, or is no longer set aside, or is replaced.
      if (!roster.IsOnline(copy.node())) continue;
      if (copy.slots_to_copy() == 0 && roster.Find(copy.node())->slow_ms() > 0) continue;
      if (copy.slots_to_copy() == 0 && roster.IsUsable(copy)) continue;
      Assessment::Move& move = add("copy", "copy to ", roster.NameOf(copy.node()));
      if (!copy.follows() || slots == 0) continue;
      move.percent =
          static_cast<int>(100 * std::max<int64_t>(slots - copy.slots_to_copy(), 0) / slots);
    }
    if (!shard.successor().empty())
      add("handover", "handover to ", roster.NameOf(shard.successor()));
    if (!shard.split_from().empty()) {
      Assessment::Move& move = add("split", "split from shard ", ShortId(shard.split_from()));
      const auto parent =
          std::ranges::find(overview.shards(), shard.split_from(), &Overview::Shard::id);
      if (parent != overview.shards().end() && parent->slots_to_move() > 0)
        move.percent = static_cast<int>(100 * slots / (slots + parent->slots_to_move()));
    }
    if (shard.slots_to_move() > 0 && !parents.contains(shard.id()))
      add("slots", Counted(shard.slots_to_move(), "slot is", "slots are"), " left to move");
  }
  return moves;
}

}  // namespace clusterkit::admin
