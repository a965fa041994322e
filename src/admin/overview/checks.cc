// Whether an operator's command may go ahead.

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "admin/overview/assessment.h"
#include "metadata/group_content.h"

namespace clusterkit::admin {
namespace {

absl::Status Refusal(const auto&... why) {
  return absl::FailedPreconditionError(absl::StrCat(why...));
}

}  // namespace

absl::Status CheckRemoval(const Overview& overview, const std::string& node) {
  const Roster roster(overview);
  if (roster.Find(node) == nullptr) return absl::NotFoundError("the cluster has no such node");
  if (overview.spare_voters() < 0) {
    return Refusal("no majority of the voters is within reach: start the nodes that are away, or ",
                   "if they are gone for good run ", CommandLine(overview, "recover"));
  }
  const auto stays = [&](const Overview::Node& other) {
    return other.id() != node && IsOnline(other) && !other.witness() && !other.own().leaving();
  };
  const int64_t others = std::ranges::count_if(overview.nodes(), stays);
  const bool empties = roster.IsOnline(node);
  for (const Overview::Shard& shard : overview.shards()) {
    if (overview.group() || !std::ranges::contains(shard.copies(), node, &Overview::Copy::node))
      continue;
    const int64_t living = std::ranges::count_if(shard.copies(), [&](const Overview::Copy& copy) {
      return roster.Lives(copy) && stays(*roster.Find(copy.node()));
    });
    const bool needed = !roster.IsOnline(node) && !shard.slots().empty();
    if (needed && living == 0) {
      return Refusal("the data of shard ", ShortId(shard.id()), " would be lost: start the node ",
                     "again, or give that data up with ", CommandLine(overview, "recover"));
    }
    // A node that is emptied has its copies made anew before it goes.
    const int64_t left = empties || shard.slots().empty() ? others : living;
    if (left < overview.min_copies()) {
      // After each change of the primary, its replicas take a moment to confirm.
      const int64_t listed = std::ranges::count_if(shard.copies(), [&](const Overview::Copy& copy) {
        return roster.StateOf(copy) == Overview::Copy::IN_SYNC && roster.IsOnline(copy.node()) &&
               stays(*roster.Find(copy.node()));
      });
      return {listed >= overview.min_copies() ? absl::StatusCode::kUnavailable
                                              : absl::StatusCode::kFailedPrecondition,
              absl::StrCat("shard ", ShortId(shard.id()), " would have ",
                           Counted(left, "copy", "copies"), ", and safe writes need ",
                           overview.min_copies(),
                           " (min_copies): start another node first, and let it catch up")};
    }
    if (needed && shard.primary() == node) {
      return absl::UnavailableError(absl::StrCat("the node is still the primary of shard ",
                                                 ShortId(shard.id()), ": wait for the failover"));
    }
    // Copies that have restarted empty stay in the set of a shard that nobody leads.
    const Overview::Node* primary = roster.Find(shard.primary());
    const bool unled = primary != nullptr && primary->has_own() && !shard.led();
    if (needed && (unled || overview.record().needs_recovery())) {
      return absl::UnavailableError(absl::StrCat("the node may have the only data of shard ",
                                                 ShortId(shard.id()), ", which nobody serves ",
                                                 "for certain: start the node again, or see ",
                                                 CommandLine(overview, "status")));
    }
  }
  if (others == 0) return Refusal("no other node is online: stop this one instead");
  return absl::OkStatus();
}

absl::Status NotForGroups() {
  return Refusal("a group holds no data and shares its slots by itself: to empty a member use ",
                 "yield, and take to undo that; the other commands of a group are status, owner, ",
                 "config, set-config, remove and recover");
}

absl::Status NoConfigInService() {
  return Refusal("only a group has a configuration, and this node belongs to a service: keep ",
                 "settings in the service's own data");
}

absl::Status NoYieldInService() {
  return Refusal("yield and take are for a group, and this node belongs to a service: use ",
                 "handover, and rebalance to undo that");
}

absl::Status CheckConfigSize(size_t bytes) {
  if (bytes <= metadata::kMaxConfigBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the value is longer than the ", metadata::kMaxConfigBytes >> 10, " KiB (",
                   metadata::kMaxConfigBytes,
                   " bytes) of a configuration: keep the data elsewhere, and make its ",
                   "name or address the configuration"));
}

absl::Status CheckGroupDecides(const Overview& overview) {
  if (overview.record().member() && overview.spare_voters() >= 0) return absl::OkStatus();
  return Refusal("nothing was changed, because ",
                 overview.record().member() ? "no majority of the voters is within reach"
                                            : "this node is no member of a group yet",
                 ": see ", CommandLine(overview, "status"));
}

absl::Status CheckHandOver(const Overview& overview, const std::string& node) {
  if (overview.group()) return NotForGroups();
  const Roster roster(overview);
  if (overview.spare_voters() < 0) return Refusal("no majority of the voters is within reach");
  const auto may_succeed = [&](const Overview::Copy& copy) {
    if (copy.node() == node || !roster.Lives(copy)) return false;
    const Overview::Node& successor = *roster.Find(copy.node());
    return !successor.own().yields() && !successor.own().leaving() && successor.slow_ms() == 0 &&
           !successor.distant();
  };
  for (const Overview::Shard& shard : overview.shards()) {
    if (shard.primary() != node) continue;
    if (std::ranges::any_of(shard.copies(), may_succeed)) continue;
    return Refusal("shard ", ShortId(shard.id()),
                   " has no other in-sync copy on a node that takes ", "primaries: see ",
                   CommandLine(overview, "status"));
  }
  return absl::OkStatus();
}

}  // namespace clusterkit::admin
