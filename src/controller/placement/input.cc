// Checks the input of placement, and reads it into a draft.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "controller/placement/draft_layout.h"
#include "view/zone.h"

namespace clusterkit::placement {
namespace {

template <typename... Parts>
absl::Status Invalid(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

absl::Status CheckPolicy(const Policy& policy) {
  if (policy.copies < 1 || policy.copies > kMaxCopies)
    return Invalid("copies is ", policy.copies, ": choose 1 to ", kMaxCopies);
  if (policy.min_copies < 1 || policy.min_copies > policy.copies) {
    return Invalid("min_copies is ", policy.min_copies, ": choose 1 to copies, which is ",
                   policy.copies);
  }
  if (policy.node_timeout <= absl::ZeroDuration()) {
    return Invalid("node_timeout is ", absl::FormatDuration(policy.node_timeout),
                   ": choose a positive time");
  }
  if (policy.replace_after < policy.node_timeout) {
    return Invalid("replace_after is ", absl::FormatDuration(policy.replace_after),
                   ": choose at least node_timeout, which is ",
                   absl::FormatDuration(policy.node_timeout));
  }
  if (policy.shards_per_node < 0)
    return Invalid("shards_per_node is ", policy.shards_per_node, ": choose 0 or more");
  if (policy.min_zones != 1 && policy.min_zones != 2)
    return Invalid("min_zones is ", policy.min_zones, ": choose 1 or 2");
  for (const auto& [name, value] : {std::pair("max_moves", policy.max_moves),
                                    std::pair("max_moves_per_node", policy.max_moves_per_node),
                                    std::pair("max_handovers", policy.max_handovers)}) {
    if (value < 1) return Invalid(name, " is ", value, ": choose at least 1, or set paused");
  }
  return absl::OkStatus();
}

absl::Status CheckMember(const Member& node) {
  if (node.weight < 1 || node.weight > kMaxWeight) {
    return Invalid("node ", node.id.ToHex(), " has weight ", node.weight, ": choose 1 to ",
                   kMaxWeight);
  }
  if (node.capacity < 1) {
    return Invalid("node ", node.id.ToHex(), " has capacity ", node.capacity,
                   ": choose at least 1, or make it a witness");
  }
  if (node.since < absl::ZeroDuration()) {
    return Invalid("node ", node.id.ToHex(), " has since ", absl::FormatDuration(node.since),
                   ": give the time that has passed, zero or more");
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckRanges(const Layout& layout, const Policy& policy) {
  if (absl::Status status = CheckPolicy(policy); !status.ok()) return status;
  if (layout.nodes.size() > kMaxNodes)
    return Invalid("there are ", layout.nodes.size(), " nodes: list at most ", kMaxNodes);
  if (layout.shards.size() > kMaxShards)
    return Invalid("there are ", layout.shards.size(), " shards: list at most ", kMaxShards);
  for (const Member& node : layout.nodes) {
    if (absl::Status status = CheckMember(node); !status.ok()) return status;
  }
  for (const Shard& shard : layout.shards) {
    if (shard.load > kMaxLoad) {
      return Invalid("shard ", shard.id.ToHex(), " has load ", shard.load, ": report at most ",
                     kMaxLoad);
    }
    if (shard.bytes > kMaxShardBytes) {
      return Invalid("shard ", shard.id.ToHex(), " has ", shard.bytes, " bytes: report at most ",
                     kMaxShardBytes);
    }
    if (shard.copies.size() > kMaxListedCopies) {
      return Invalid("shard ", shard.id.ToHex(), " has ", shard.copies.size(),
                     " copies: list at most ", kMaxListedCopies);
    }
  }
  return absl::OkStatus();
}

absl::Status DraftLayout::ReadNodes(const Layout& layout) {
  sites.reserve(layout.nodes.size());
  for (const Member& node : layout.nodes) {
    sites.push_back({.member = &node,
                     .online = node.online,
                     .settled = node.online && node.since >= policy_->node_timeout,
                     .silent = !node.online && (node.failed || node.since >= policy_->node_timeout),
                     .gone = !node.online && node.since >= policy_->replace_after &&
                             policy_->replace_after != absl::InfiniteDuration(),
                     .leaving = node.leaving || node.witness});
  }
  const bool any_wanted = std::ranges::any_of(sites, [](const Site& site) {
    return site.online && !site.leaving && site.member->primaries == Member::Primaries::kWanted;
  });
  const auto least = any_wanted ? Member::Primaries::kWanted : Member::Primaries::kLastResort;
  for (Site& site : sites) site.may_lead = site.settled && site.member->primaries <= least;
  std::ranges::sort(sites, {}, [](const Site& site) -> const NodeId& { return site.member->id; });

  // A zone or a host goes by the index of its first site.
  absl::btree_map<std::string, size_t> zones;
  absl::btree_map<std::pair<std::string, std::string_view>, size_t> hosts;
  for (SiteIndex i = 0; i < sites.size(); ++i) {
    const Member& node = *sites[i].member;
    if (i > 0 && IdOf(i - 1) == node.id)
      return Invalid("node ", node.id.ToHex(), " is listed twice: list it once");
    const std::string zone = ZoneKey(node.zone);
    sites[i].host = node.host.empty() ? i : hosts.try_emplace({zone, node.host}, i).first->second;
    sites[i].zone = zone.empty() ? sites[i].host : zones.try_emplace(zone, i).first->second;
  }
  return absl::OkStatus();
}

absl::Status DraftLayout::ReadShards(const Layout& layout) {
  std::vector<const Shard*> inputs;
  inputs.reserve(layout.shards.size());
  for (const Shard& shard : layout.shards) inputs.push_back(&shard);
  std::ranges::sort(inputs, {}, &Shard::id);
  shards.resize(inputs.size());
  for (ShardIndex i = 0; i < shards.size(); ++i) {
    if (i > 0 && inputs[i - 1]->id == inputs[i]->id)
      return Invalid("shard ", inputs[i]->id.ToHex(), " is listed twice: list it once");
    shards[i].input = inputs[i];
    shards[i].size = SizeOf(inputs[i]->bytes);
    if (absl::Status status = ReadCopies(shards[i]); !status.ok()) return status;
  }
  return ReadSplits();
}

absl::Status DraftLayout::ReadCopies(DraftShard& shard) const {
  const Shard& input = *shard.input;
  const auto fault = [&](const char* what, const NodeId& node, const char* rest) {
    return Invalid("shard ", input.id.ToHex(), " has ", what, " on node ", node.ToHex(), rest);
  };
  std::optional<SiteIndex> primary, successor;
  shard.holders.reserve(input.copies.size());
  for (const Copy& copy : input.copies) {
    const std::optional<SiteIndex> site = FindSite(copy.node);
    if (!site) return fault("a copy", copy.node, ", which is not listed: list the node as away");
    if (shard.On(*site) != nullptr) return fault("two copies", copy.node, ": list one");
    shard.holders.push_back({*site, copy.state});
    if (copy.node == input.primary && copy.state == Copy::State::kInSync) primary = site;
    if (copy.node == input.successor) successor = site;
  }
  std::ranges::sort(shard.holders, {}, &Holder::site);
  if (!primary)
    return fault("its primary", input.primary, ", but no copy in sync there: list that copy");
  if (input.successor && !successor)
    return fault("its successor", *input.successor, ", but no copy there: end the handover");
  shard.primary = *primary;
  shard.leader = successor.value_or(*primary);
  shard.taken = successor.has_value();
  return absl::OkStatus();
}

absl::Status DraftLayout::ReadSplits() {
  for (DraftShard& shard : shards) {
    if (!shard.input->split_from) continue;
    const std::optional<ShardIndex> parent = FindShard(*shard.input->split_from);
    if (!parent || &shards[*parent] == &shard) {
      return Invalid("shard ", shard.input->id.ToHex(), " is split from ",
                     shard.input->split_from->ToHex(),
                     ", which is no other listed shard: list it, or end the split");
    }
    DraftShard& source = shards[*parent];
    shard.size = source.size = SizeOf((shard.input->bytes + source.input->bytes) / 2);
    shard.splitting = source.splitting = true;
  }
  return absl::OkStatus();
}

}  // namespace clusterkit::placement
