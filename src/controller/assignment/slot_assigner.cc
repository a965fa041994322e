#include "controller/assignment/slot_assigner.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/describe.h"
#include "metadata/bootstrap/arbitration.h"
#include "metadata/bootstrap/carry_over.h"
#include "slots/slot_sets.h"

namespace clusterkit::metadata {
namespace {

using Stall = health::OwnerWatch::Stall;

const char* Explain(Stall stall) {
  switch (stall) {
    case Stall::kRevocation:
      return "does not answer a revocation: check its disk";
    case Stall::kLease:
      return "cannot keep a lease: check the round trips to the voters";
    case Stall::kGrants:
      return "does not take up its grants: check its disk, and that it can dial the voters";
    case Stall::kNone:
      break;
  }
  return "";
}

void AnswerMembers(const std::vector<const Report*>& heard, const MetadataStore& metadata,
                   Proposal& proposal) {
  const auto would_drop = [&](const Member& member) {
    const Report* last = metadata.ReportOf(member.id.node);
    return last != nullptr && last->owner != nullptr && !last->owner->keeps_named_values;
  };
  for (const Report* report : heard) {
    const std::optional<ConfigRequest>& request = report->owner->named_value;
    if (request && std::ranges::none_of(metadata.content().members, would_drop))
      proposal.Configure(report->id.node, *request);
  }
  // Arrivals that have been seen do no harm, so they go only with another change.
  if (!proposal.changed()) return;
  for (const Report* report : heard) proposal.Confirm(*report);
}

}  // namespace

void SlotAssigner::Advance(HeardFrom reached, Proposal& proposal) {
  const Content& content = proposal.content();
  EndFences(reached, proposal);
  std::vector<const Report*> heard;
  SlotSet free = SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}}), being_released;
  for (const Member& member : metadata_.content().members) {
    const NodeId& id = member.id.node;
    if (content.Find(id) == nullptr) continue;
    const bool failed = health_.HasFailed(id);
    const Report* report = failed ? nullptr : reached(id);
    if (report != nullptr && report->owner == nullptr) report = nullptr;
    if (report != nullptr) {
      proposal.Answer(*report);
      heard.push_back(report);
      if (report->departs) rollout_.NoteDeparture(now_);
    }
    const ShardDescriptor& shard = *content.ShardOf(id);
    const Stall stall =
        owners_.Watch(shard, report != nullptr ? report->owner.get() : nullptr, now_);
    if (shard.slots.Empty()) continue;
    if (health_.ConditionOfOwner(id, stall != Stall::kNone) >= health::Condition::kStalled) {
      Seize(id, failed ? "has failed" : Explain(stall), reached, proposal);
    } else if (shard.revocation) {
      shard.revocation->slots.AddTo(being_released);
    }
  }
  AnswerMembers(heard, metadata_, proposal);
  owners_.Tidy(content);
  health_.Tidy(content);
  for (const Fence& fence : content.fences) fence.slots.AddTo(being_released);
  free.Remove(being_released);
  free.Remove(content.Owned());
  std::erase_if(heard, [&](const Report* report) {
    const KnownNode* node = table_.Find(report->id.node);
    return !report->owner->Holds(content.ShardOf(report->id.node)->term) || report->departs ||
           (node != nullptr && node->job.yields);
  });
  ChoosePartitions(reached, content);
  RevokeStrays(heard, proposal);
  free = partitions_.Within(free);
  Takers takers = FindTakers(heard, content);
  if (takers.shares.empty()) return;
  rollout_.NoteTakers(takers.shares, now_);
  if (!free.Empty())
    return GiveOut(free, partitions_.Touching(being_released), std::move(takers), proposal);
  // A plan that left out some partitions would be undone when they are back.
  int count = 0;
  for (const Share& share : takers.shares) count += share.slots.Count();
  if (count == partitions_.count()) Balance(takers, proposal);
}

// Each lease rests on a quorum, and so on one of these voters.
void SlotAssigner::EndFences(HeardFrom reached, Proposal& proposal) const {
  absl::btree_set<uint64_t> versions;
  for (const Fence& fence : metadata_.content().fences) versions.insert(fence.at);
  for (const uint64_t at : versions) {
    const auto has_expired = [&](const MemberId& voter) {
      const Report* report = reached(voter.node);
      return report != nullptr && report->id == voter &&
             std::ranges::binary_search(report->expired_fences, at);
    };
    if (metadata_.applied().voters.IsQuorum(has_expired)) proposal.EndFences(at);
  }
}

void SlotAssigner::Seize(const NodeId& member, const char* why, HeardFrom reached,
                         Proposal& proposal) {
  // Without a fence a slot may have two owners, so both the member and the controller must opt out.
  const auto waits = [](const Report* report) {
    return report == nullptr || report->owner == nullptr || report->owner->waits_for_leases;
  };
  const Report* own = reached(table_.self_id());
  const bool fenced =
      waits(own) || waits(member == table_.self_id() ? own : metadata_.ReportOf(member));
  const Content& content = proposal.content();
  telemetry_.Tell(
      {RecordEvent::Kind::kMisplaced,
       absl::StrCat("the member at ", clusterkit::Describe(content.Find(member)->client),
                    " loses its ", content.ShardOf(member)->slots.Count(), " slots, because it ",
                    why)});
  proposal.Seize(member, fenced);
  owners_.Forget(member);
  health_.BackOff(member);
}

Partitions SlotAssigner::PartitionsOf(const NodeId& member) const {
  const KnownNode* node = table_.Find(member);
  return node != nullptr ? Partitions(node->job.partitions) : Partitions();
}

// The most common number wins, so one member with a wrong flag changes nothing, and a rollout can
// change the number. In a tie the slots stay where they are.
void SlotAssigner::ChoosePartitions(HeardFrom reached, const Content& content) {
  absl::btree_map<int, std::pair<int, int>> support;  // Members and slots, by the stated number.
  for (const Member& member : content.members) {
    const NodeId& id = member.id.node;
    const KnownNode* node = table_.Find(id);
    if (node == nullptr || health_.HasFailed(id) || node->job.yields) continue;
    const Report* report = reached(id);
    if (report != nullptr ? report->departs : !node->described) continue;
    auto& [members, slots] = support[node->job.partitions];
    ++members;
    slots += content.ShardOf(id)->slots.Count();
  }
  if (support.empty()) return;
  const Partitions chosen(
      std::ranges::max_element(support, {}, [](const auto& one) { return one.second; })->first);
  if (std::exchange(partitions_, chosen) != chosen) planned_.clear();
}

// A member takes up only whole partitions of its own number, so its other slots serve nobody.
void SlotAssigner::RevokeStrays(const std::vector<const Report*>& willing,
                                Proposal& proposal) const {
  for (const Report* report : willing) {
    const ShardDescriptor& shard = *proposal.content().ShardOf(report->id.node);
    const bool agrees = PartitionsOf(shard.primary) == partitions_;
    if (shard.revocation || shard.slots.Empty() || (agrees && partitions_.stated() == 0)) continue;
    SlotRuns strays = shard.slots;
    if (agrees) strays.Remove(partitions_.SlotsOf(partitions_.Within(shard.slots)));
    if (!strays.Empty()) proposal.Revoke(report->id.node, std::move(strays));
  }
}

SlotLoads SlotAssigner::Loads() const {
  SlotLoads loads = estimate_.loads();
  if (loads.empty()) return loads;
  for (auto slot = static_cast<uint16_t>(partitions_.count()); slot < kSlotCount; ++slot)
    loads[partitions_.Of({slot})] += loads[slot];
  return loads;
}

SlotAssigner::Takers SlotAssigner::FindTakers(const std::vector<const Report*>& willing,
                                              const Content& content) const {
  Takers takers, last_resort;
  for (const Report* report : willing) {
    const ShardDescriptor& shard = *content.ShardOf(report->id.node);
    if (PartitionsOf(shard.primary) != partitions_) continue;
    const bool doubted =
        shard.slots.Empty() &&
        health_.ConditionOfOwner(shard.primary, /*stalled=*/false) != health::Condition::kHealthy;
    Takers& list = doubted ? last_resort : takers;
    SlotRuns kept = shard.slots;
    if (shard.revocation) kept.Remove(shard.revocation->slots);
    if (partitions_.stated() != 0) kept = partitions_.Within(kept);
    list.reports.push_back(report);
    list.shares.push_back({report->owner->weight, std::move(kept)});
  }
  return takers.shares.empty() ? last_resort : takers;
}

void SlotAssigner::GiveOut(const SlotSet& free, const SlotSet& being_released, Takers takers,
                           Proposal& proposal) {
  SlotSet rest = free;
  for (size_t i = 0; i < takers.reports.size(); ++i) {
    const auto planned = planned_.find(takers.reports[i]->id.node);
    if (planned == planned_.end() || !planned->second.Intersects(rest)) continue;
    const SlotSet due = Common(planned->second, rest);
    proposal.Give(planned->first, partitions_.SlotsOf(due));
    takers.shares[i].slots.Add(due);
    planned->second.Remove(due);
    rest.Remove(due);
  }
  const std::vector<SlotRuns> assigned =
      AssignFreeSlots(takers.shares, rest, being_released, Loads());
  for (size_t i = 0; i < assigned.size(); ++i) {
    if (!assigned[i].Empty())
      proposal.Give(takers.reports[i]->id.node, partitions_.SlotsOf(assigned[i]));
  }
}

void SlotAssigner::Balance(const Takers& takers, Proposal& proposal) {
  planned_.clear();
  if (rollout_.Defers(options_.node_timeout, now_)) return;
  const auto has_load = [](const Report* report) { return report->owner->load.has_value(); };
  if (std::ranges::none_of(takers.reports, has_load)) {
    estimate_ = {};
  } else if (now_ < next_load_plan_) {
    return;
  } else {
    next_load_plan_ = now_ + options_.node_timeout;
    for (const Report* report : takers.reports) {
      const ShardDescriptor& shard = *proposal.content().ShardOf(report->id.node);
      if (const auto& load = report->owner->load)
        estimate_.Add(shard.slots, shard.config_epoch, *load);
    }
    if (!estimate_.loads().empty()) return BalanceLoad(takers, proposal);
  }
  const std::vector<SlotRuns> surplus = Surplus(takers.shares);
  for (size_t i = 0; i < surplus.size(); ++i) {
    if (!surplus[i].Empty())
      proposal.Revoke(takers.reports[i]->id.node, partitions_.SlotsOf(surplus[i]));
  }
}

void SlotAssigner::BalanceLoad(const Takers& takers, Proposal& proposal) {
  const LoadPlan plan = EvenOut(takers.shares, Loads());
  absl::btree_map<NodeId, SlotRuns> revoked;
  for (const LoadPlan::Move& move : plan.moves) {
    revoked[takers.reports[move.from]->id.node].Add(SlotSet::Of(move.slots));
    planned_[takers.reports[move.to]->id.node].Add(SlotSet::Of(move.slots));
  }
  for (const auto& [member, slots] : revoked) proposal.Revoke(member, partitions_.SlotsOf(slots));
  if (std::exchange(too_hot_, plan.too_hot) == plan.too_hot || !plan.too_hot) return;
  telemetry_.Tell(
      {RecordEvent::Kind::kMisplaced,
       absl::StrCat(
           partitions_.stated() != 0 ? "partition " : "slot ", plan.too_hot->value,
           " alone has more load than a member's share, and no move can help: ",
           partitions_.stated() != 0 ? "use more partitions" : "spread its work over more keys")});
}

// --- TokenBase -----------------------------------------------------------------------------------

bool TokenBase::Advance(HeardFrom reached, Proposal& proposal) {
  caught_up_ = caught_up_ || CatchUp(proposal);
  if (!caught_up_) return false;
  for (const Member& member : metadata_.content().members) {
    const Report* report = reached(member.id.node);
    if (report != nullptr && report->carry_over &&
        !HasInherited(proposal.content(), metadata_.applied().cluster, *report->carry_over))
      proposal.Inherit(*report->carry_over);
  }
  return true;
}

bool TokenBase::CatchUp(Proposal& proposal) {
  // An arbiter needs no clock, and a leap of the tokens would have to wait for it.
  if (parts_.arbitration.MandateOf(metadata_.applied().cluster, now_)) return true;
  std::vector<uint64_t> clocks{parts_.process.Clock()};
  bool all_spoke = true, alone = true;
  for (const Member& member : metadata_.content().members) {
    const KnownNode* node = table_.Find(member.id.node);
    if (node == nullptr || node == &self() || node->health != Health::kOnline) continue;
    const bool spoke = metadata_.ReportOf(node->id) != nullptr;
    all_spoke = all_spoke && spoke;
    alone = alone && !spoke;
    if (const std::optional<uint64_t> clock = metadata_.ClockOf(node->id)) clocks.push_back(*clock);
  }
  // Of three clocks, one that is wrong moves the median neither way.
  if (clocks.size() < 3 && !all_spoke && now_ - began_ < options_.node_timeout) return false;
  // One clock decides only for a node that is alone.
  if (clocks.size() > 1 || alone) proposal.RaiseTokens(AgreedTime(std::move(clocks)));
  return true;
}

}  // namespace clusterkit::metadata
