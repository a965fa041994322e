#include "process/core/group_status.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/status_macros.h"
#include "group/member_access.h"
#include "group/token_table.h"
#include "metadata/hosting.h"
#include "node/runtime/internals.h"
#include "slots/partitions.h"

namespace clusterkit {
namespace {

// Null while the node has no metadata.
const metadata::Hosting* HostingIn(const ClusterView& view) {
  return view.record() != nullptr ? view.record()->hosting.get() : nullptr;
}

// The slots that this member is to give up, if it has them. Their tokens may end at any moment.
SlotSet SlotsToRelease(const Node& node, const ClusterView& view) {
  const metadata::Hosting* hosting = HostingIn(view);
  if (hosting == nullptr) return {};
  const JobDetails& job = view.self().job;
  if (hosting->departure || node.group().yields() || job.yields)
    return SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}});
  const metadata::ShardDescriptor* shard = hosting->version->content->ShardOf(view.self().id);
  if (shard == nullptr || !shard->revocation) return {};
  const Partitions partitions(job.partitions);
  return partitions.SlotsOf(partitions.Touching(shard->revocation->slots));
}

// `content` is null while this node has no metadata.
void PutMember(const NodeView& node, const metadata::Content* content,
               admin::Overview::Member& member) {
  member.set_heard(node.linked);
  member.set_partitions(static_cast<uint32_t>(node.job.partitions));
  member.set_yields(node.job.yields);
  member.set_weight(static_cast<uint32_t>(node.job.weight));
  const metadata::ShardDescriptor* shard = content != nullptr ? content->ShardOf(node.id) : nullptr;
  member.set_joins(shard == nullptr);
  if (shard == nullptr || shard->slots.Empty()) return;
  member.set_token_bound(content->token_base + shard->config_epoch.value);
  if (shard->revocation) admin::PutSlots(shard->revocation->slots, *member.mutable_revoked());
}

void PutHolding(const TokenTable& tokens, Instant now, const SlotSet& leaving,
                admin::Overview::Holding& holding) {
  for (SlotId slot; slot.value < kSlotCount; ++slot.value) {
    const std::optional<uint64_t> token = tokens.Find(slot, [now] { return now; });
    if (!token) continue;
    holding.set_least_token(holding.slots() == 0 ? *token
                                                 : std::min(holding.least_token(), *token));
    holding.set_greatest_token(std::max(holding.greatest_token(), *token));
    holding.set_slots(holding.slots() + 1);
    if (leaving.Contains(slot)) holding.set_releasing(holding.releasing() + 1);
  }
}

void PutGroupState(const metadata::Content& content, admin::Overview::GroupState& state) {
  if (content.config != nullptr) {
    state.set_config_version(content.config->VersionOfValue());
    state.set_config_bytes(static_cast<uint32_t>(content.config->value.bytes.size()));
  }
  for (const metadata::Fence& fence : content.fences) {
    admin::Overview::GroupState::Fence& shown = *state.add_fences();
    shown.set_member(fence.from.ToHex());
    shown.set_slots(static_cast<uint32_t>(fence.slots.Count()));
  }
}

}  // namespace

ServiceReport ReportOfGroup(const Node& node) {
  const std::shared_ptr<const ClusterView> shared = node.view();
  const ClusterView& view = *shared;
  ServiceReport report;
  if (view.record() == nullptr) return report;
  for (const NodeView* owner : view.slot_owners()) {
    ServiceReport::Shard& shard = report.shards.emplace_back();
    shard.placed = {owner->shard,
                    view.slots().SlotsOf(owner->id),
                    0,
                    owner->id,
                    {{owner->id, placement::Copy::State::kInSync}}};
    shard.led_here =
        owner == &view.self() && node.TokenFor(shard.placed.slots.Ranges().front().first);
  }
  return report;
}

Service::Status StatusOfGroup(const Node& node, const Ownership& ownership, Instant now) {
  const std::shared_ptr<const ClusterView> view = node.view();
  SlotSet kept = view->slots().SlotsOf(view->self().id);
  kept.Remove(SlotsToRelease(node, *view));
  const std::vector<SlotRange> own = kept.Ranges();
  Service::Status status;
  status.leads = !own.empty() && node.TokenFor(own.front().first);
  if (ownership.keeps_up && !ownership.keeps_up())
    status.health = absl::DeadlineExceededError("its handlers do not keep up with their calls");
  status.ready = view->record() != nullptr && view->record()->member &&
                 now < view->grant_lease()->until() &&
                 (own.empty() || status.leads || MemberAccess::AwaitsState(node.group())) &&
                 status.health.ok() && MemberAccess::IsReady(node.group());
  return status;
}

void PutGroup(const Node& node, Instant now, admin::Overview& overview) {
  const std::shared_ptr<const ClusterView> view = node.view();
  const metadata::Hosting* hosting = HostingIn(*view);
  const metadata::Content* content = hosting != nullptr ? hosting->version->content.get() : nullptr;
  if (content != nullptr) PutGroupState(*content, *overview.mutable_group_state());
  for (admin::Overview::Node& entry : *overview.mutable_nodes()) {
    const NodeView* known = view->Find(NodeId::FromHex(entry.id()).value_or(NodeId()));
    if (known == nullptr) continue;
    PutMember(*known, content, *entry.mutable_member());
    if (!entry.has_own()) continue;
    const bool yields = node.group().yields();
    entry.mutable_member()->set_yields(yields);
    admin::Overview::Own& own = *entry.mutable_own();
    own.set_yields(yields);
    own.set_weight(entry.member().weight());
    own.mutable_holding()->set_stops(hosting != nullptr && hosting->departure);
    PutHolding(*NodeInternals::Tokens(node), now, SlotsToRelease(node, *view),
               *own.mutable_holding());
  }
}

absl::StatusOr<v1::OwnerDetails> DescribeOwner(const Node& node,
                                               const v1::OperatorRequest::DescribeOwner& request) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const NodeId id, NodeId::FromHex(request.owner()));
  CLUSTERKIT_ASSIGN_OR_RETURN(const SlotId slot, MakeSlotId(request.slot()));
  const std::shared_ptr<const ClusterView> view = node.view();
  const NodeView* owner = view->Find(id);
  if (owner == nullptr) return absl::NotFoundError("the owner has just left: ask again");
  v1::OwnerDetails details;
  details.set_token(node.TokenFor(slot).value_or(0));
  for (const auto& [key, value] : owner->details.metadata) {
    v1::OwnerDetails::Pair& pair = *details.add_metadata();
    pair.set_key(key);
    pair.set_value(value);
  }
  return details;
}

}  // namespace clusterkit
