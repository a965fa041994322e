#include "controller/placement/placement_driver.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "clusterkit/describe.h"
#include "metadata/pace.h"

namespace clusterkit::metadata {
namespace {

// A plan costs more than a failover's decision, and nobody waits for it.
constexpr absl::Duration kBetweenPlans = absl::Milliseconds(100);

}  // namespace

const HostReport* PlacementDriver::Settings(HeardFrom reached) const {
  const Report* report = reached(table_.self_id());
  for (auto node = metadata_.hosting().begin(); report == nullptr || report->hosting == nullptr;
       ++node) {
    if (node == metadata_.hosting().end()) return nullptr;
    report = reached(*node);
  }
  return report->hosting.get();
}

void PlacementDriver::Advance(const HostReport& own, const std::vector<ShardId>& shards,
                              HeardFrom heard, Proposal& proposal) {
  EvictLeavers(shards, heard, proposal);
  if (now_ - placed_at_ < std::max(kBetweenPlans, PlanPause(proposal.content()))) return;
  placed_at_ = now_;
  AgreeOnCopies(own, heard, proposal);
  FollowPause(heard, proposal);
  Found(own, heard, proposal);
  if (proposal.content().hosted.empty()) return;
  Place(own, heard, proposal);
}

// --- Replicas ------------------------------------------------------------------------------------

// A replica goes when no in-sync set needs it. A shard loses its slots only by a recovery.
void PlacementDriver::EvictLeavers(const std::vector<ShardId>& shards, HeardFrom heard,
                                   Proposal& proposal) {
  const Content& content = proposal.content();
  std::vector<ReplicaId> leavers;
  for (const ShardId& shard : shards) {
    const ShardDescriptor& descriptor = *content.Find(shard);
    const bool has_data = content.HasData(descriptor);
    for (const Replica& replica : content.ReplicasOf(shard)) {
      const bool needed =
          !descriptor.in_sync.open() && descriptor.in_sync.AdmitsCopyAt(replica.id.node);
      const bool led = replica.leaving && ReportOf(descriptor.primary_id(), heard) != nullptr;
      if (!has_data || (led && !needed)) leavers.push_back(replica.id);
    }
  }
  for (const ReplicaId& replica : leavers) proposal.Evict(replica);
}

void PlacementDriver::AgreeOnCopies(const HostReport& own, HeardFrom heard, Proposal& proposal) {
  const auto agrees = [&](const Member& member) {
    const Report* report = heard(member.id.node);
    return report == nullptr || report->hosting == nullptr || report->hosting->copies == own.copies;
  };
  const Content& content = proposal.content();
  if (content.copies == own.copies) return;
  if (content.copies == 0 || std::ranges::all_of(content.members, agrees))
    proposal.Edit().copies = own.copies;
}

void PlacementDriver::FollowPause(HeardFrom heard, Proposal& proposal) {
  const bool other = !proposal.content().paused;
  const auto asks = [&](const Member& member) {
    const Report* report = heard(member.id.node);
    return report != nullptr && report->hosting != nullptr && report->hosting->pause == other;
  };
  if (std::ranges::any_of(proposal.content().members, asks)) proposal.Edit().paused = other;
}

absl::btree_set<uint64_t> PlacementDriver::NamedBackups(const Content& content) const {
  absl::btree_set<uint64_t> named;
  for (const Member& member : content.members) {
    const KnownNode* node = table_.Find(member.id.node);
    if (node != nullptr && node->job.backup) named.insert(*node->job.backup);
  }
  return named;
}

// A shard's election takes a round of the controller, so the mark is durable before any shard
// serves.
void PlacementDriver::NoteBackup(Proposal& proposal) const {
  const auto is_settled = [](const ShardDescriptor& shard) {
    return shard.backup || shard.in_sync.term != Epoch() || shard.in_sync.tainted;
  };
  if (!options_.safe_writes || std::ranges::any_of(proposal.content().shards, is_settled)) return;
  const absl::btree_set<uint64_t> named = NamedBackups(proposal.content());
  const uint64_t backup = named.size() == 1 ? *named.begin() : 0;
  if (backup == 0 || proposal.content().Owned().Count() < kSlotCount) return;
  for (ShardDescriptor& shard : proposal.Edit().shards) {
    if (!shard.slots.Empty()) shard.backup = backup;
  }
}

// The founders take the slots as any nodes do. No data is served before an election, for which a
// node with replicas never stands, so these slots can be dealt out anew.
void PlacementDriver::Found(const HostReport& own, HeardFrom heard, Proposal& proposal) {
  const Content& content = proposal.content();
  if (content.HasOneShardEach()) return;
  SlotSet slots;
  for (const ShardDescriptor& descriptor : content.shards) {
    if (!descriptor.hosted) slots.Add(descriptor.slots);
  }
  const auto is_ready = [&](const Member& member) {
    const Report* report = heard(member.id.node);
    return member.witness ||
           (report != nullptr ? report->hosting != nullptr : absences_.Failed(member.id.node));
  };
  if (slots.Empty() || !std::ranges::all_of(content.members, is_ready)) return;
  const size_t room = (kMaxHosted - content.hosted.size()) / content.copies;
  if (room == 0) return;
  placement::Policy policy = PolicyOf(options_, own.replace_after, content);
  policy.shards_per_node = 0;
  const auto shards =
      FirstShards(slots, std::min<size_t>(own.shards, room), Nodes(content, heard), policy, rng_);
  if (!shards.ok()) return Warn({absl::StrCat("no shards: ", shards.status().message())});
  if (shards->empty()) return;
  // The mark goes with the slots, so that it is not there when a recovery gives a node slots again.
  std::optional<uint64_t> backup;
  if (NamedBackups(content).empty()) backup = 0;
  for (ShardDescriptor& descriptor : proposal.Edit().shards) {
    if (descriptor.backup && !descriptor.hosted)
      backup = std::exchange(descriptor.backup, std::nullopt);
  }
  proposal.Assign(*shards);
  for (const Proposal::HostedShard& shard : *shards)
    proposal.Edit().Find(shard.id)->backup = backup;
  telemetry_.Tell({RecordEvent::Kind::kPlaced,
                   absl::StrCat("the slots are divided into ", shards->size(), " shards")});
  const auto differs = [&](const Member& member) {
    const Report* report = heard(member.id.node);
    return report != nullptr && report->hosting != nullptr && report->hosting->shards != own.shards;
  };
  if (std::ranges::none_of(content.members, differs)) return;
  telemetry_.Tell({RecordEvent::Kind::kMisplaced,
                   absl::StrCat("the first nodes differ in --shards, and the value ", own.shards,
                                " has counted: for another one, bootstrap a new cluster")});
}

// A shard that only a slow or isolated node can lead must be repaired from there. A slow node hands
// all other shards over. But a stalled shard may fail over to an isolated node, so that node is
// needed only if the shard has no other successor.
bool PlacementDriver::IsNeeded(const NodeId& node, health::Condition condition,
                               const Content& content, HeardFrom heard) {
  // The first shards are dealt out while the nodes still connect to each other.
  if (content.hosted.empty()) return true;
  const auto fit = [&](const NodeId& other) {
    const Report* report = heard(other);
    return health_.ConditionOf(other, report, content) < health::Condition::kAway ? report
                                                                                  : nullptr;
  };
  return std::ranges::any_of(content.shards, [&](const ShardDescriptor& shard) {
    return shard.hosted && shard.primary == node &&
           (condition == health::Condition::kSlow ||
            !ChooseSuccessor(content, shard, {}, fit).best);
  });
}

std::vector<placement::Member> PlacementDriver::Nodes(const Content& content, HeardFrom heard) {
  using health::Condition;
  using Primaries = placement::Member::Primaries;
  health_.Tidy(content);
  std::vector<placement::Member> nodes;
  for (const Member& member : content.members) {
    const NodeId& id = member.id.node;
    placement::Member& node = nodes.emplace_back(placement::Member{id});
    node.host = member.bus.host;
    node.capacity = static_cast<int>(kMaxHosted);
    node.witness = member.witness;
    if (const KnownNode* known = table_.Find(id)) {
      const auto zone = known->details.metadata.find(NodeDetails::kZone);
      if (zone != known->details.metadata.end()) node.zone = zone->second;
    }
    const Report* report = heard(id);
    const Condition condition = health_.ConditionOf(id, report, content);
    const bool on_probation = condition == Condition::kSlow;
    node.online = report != nullptr && report->hosting != nullptr &&
                  (condition < Condition::kSlow || IsNeeded(id, condition, content, heard));
    node.leaving = report != nullptr && report->leaves && report->hosting != nullptr;
    node.failed = condition == Condition::kFailed;
    node.since = health_.NoteUsable(id, node.online);
    if (!node.online) {
      if (on_probation && health_.probations().Recovers(id)) node.since = absl::ZeroDuration();
      continue;
    }
    if (!node.witness && !node.leaving && metadata_.index().HostedBy(id).empty())
      health_.NoteEmpty(id);
    node.weight = static_cast<int>(report->hosting->weight);
    node.free_bytes = report->hosting->free_bytes.value_or(node.free_bytes);
    if (report->hosting->standby ||
        std::ranges::any_of(report->hosting->replicas, &ReplicaReport::differs))
      node.primaries = Primaries::kLastResort;
    if (condition == Condition::kFar || condition == Condition::kAway || health_.BacksOff(id))
      node.primaries = Primaries::kNone;
    const bool sound = condition == Condition::kHealthy || condition == Condition::kFar;
    if (!sound || report->departs || report->hosting->yields) node.since = absl::ZeroDuration();
  }
  return nodes;
}

void PlacementDriver::Place(const HostReport& own, HeardFrom heard, Proposal& proposal) {
  const Content& content = proposal.content();
  placement::Policy policy = PolicyOf(options_, own.replace_after, content);
  policy.min_zones = own.needs_two_zones && policy.copies > 1 ? 2 : 1;
  policy.paused =
      content.paused || std::ranges::any_of(content.members, [&](const Member& member) {
        const Report* report = heard(member.id.node);
        return report != nullptr && report->hosting != nullptr && report->hosting->paused;
      });
  std::vector<placement::Shard> shards = ShardsToPlace(content, heard, /*far_counts=*/true);
  loads_.Settle(shards, now_);
  const placement::Layout layout{Nodes(content, heard), std::move(shards)};
  const absl::StatusOr<placement::Plan> plan = placement::NextSteps(layout, policy);
  if (!plan.ok()) return Warn({absl::StrCat("no placement: ", plan.status().message())});
  for (const placement::Step& step : plan->steps)
    telemetry_.Tell({RecordEvent::Kind::kPlaced, placement::Describe(Begin(step, proposal, rng_))});
  // While replicas move, most findings pass by themselves.
  if (!plan->steps.empty() || plan->moves > 0) return;
  absl::btree_set<std::string> lines;
  for (const placement::Finding& finding : plan->findings) {
    if (finding.kind != placement::Finding::Kind::kNodesAway)
      lines.insert(placement::Describe(finding));
  }
  // The other nodes hear an isolated node, so nothing else tells why its copies are replaced.
  for (const placement::Member& node : layout.nodes) {
    const Report* report = heard(node.id);
    if (node.online || node.since < options_.node_timeout || report == nullptr ||
        health_.ConditionOf(node.id, report, content) != health::Condition::kAway)
      continue;
    lines.insert(absl::StrCat("node ", clusterkit::Describe(content.Find(node.id)->client),
                              " counts as unreachable, because it cannot connect to most voters: "
                              "check the network and the firewall between it and their bus ports"));
  }
  Warn(std::move(lines));
}

void PlacementDriver::Warn(absl::btree_set<std::string> lines) {
  for (const std::string& line : lines) {
    if (!warnings_.contains(line)) telemetry_.Tell({RecordEvent::Kind::kMisplaced, line});
  }
  warnings_ = std::move(lines);
}

}  // namespace clusterkit::metadata
