#include "service/single/node_control.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "engine/health/voters_there.h"
#include "engine/hosted/hosting.h"

namespace clusterkit {

NodeAssignment::NodeAssignment(std::shared_ptr<const ClusterView> view, Leadership so_far,
                               const NodeAssignment* before)
    : view_(std::move(view)) {
  static_cast<ShardMembers&>(*this) = Of(*view_);
  version = view_->version();
  leadership = std::move(so_far);
  copies = {view_, &view_->copies()};
  slot_count = view_->self().slot_count;
  lease = view_->grant_lease();
  token = view_->self().config_epoch.value;
  if (view_->record() != nullptr && view_->record()->hosting != nullptr) {
    const record::Content& content = *view_->record()->hosting->version->content;
    token += content.token_base;
    if (const record::Row* row = content.RowOf(self.id)) backup = row->BackupToLoad();
  }
  if (before != nullptr && &before->view_->slots() == &view_->slots() &&
      before->self.id == self.id) {
    slots = before->slots;
  } else if (slot_count > 0) {
    slots = view_->slots().SlotsOf(self.id);
  }
  if (view_->record() != nullptr) exporting = view_->record()->exporting;
  alone = view_->node_count() == 1;
  data_missing = view_->data_missing();
  if (view_->allow_reads_when_down()) access = Access::kStaleReads;
  if (view_->state() == ClusterState::kOk) access = Access::kAll;
}

std::optional<ShardAssignment::Primary> NodeAssignment::PrimaryOf(const ShardId& shard) const {
  const auto primary_of = [](const NodeView& node) {
    return Primary{node.id, CopiesEndpoint(node), node.health, node.slot_count > 0};
  };
  if (const NodeView* owner = view_->PrimaryOf(shard)) return primary_of(*owner);
  for (const NodeView* node : view_->primaries_without_slots()) {
    if (node->shard == shard) return primary_of(*node);
  }
  return std::nullopt;
}

ShardAssignment::Census NodeAssignment::CensusOf(const ShardId& shard) const {
  Census census;
  for (const auto& node : view_->nodes()) {
    if (node->shard != shard) continue;
    census.lives = census.lives || node->health != Health::kFail;
    census.online += node->health == Health::kOnline ? 1 : 0;
  }
  return census;
}

std::optional<std::set<ShardId>> NodeAssignment::LivingShards() const {
  // A view shows a controller only when it also shows that controller's word on far nodes.
  if (view_->record() != nullptr && !view_->record()->controller) return std::nullopt;
  std::set<ShardId> others;
  for (const auto& node : view_->nodes()) {
    const bool has_data = node->voting != Voting::kWitness && node->shard != self.shard;
    if (has_data && node->health != Health::kFail) others.insert(node->shard);
  }
  return others;
}

std::optional<ShardId> NodeAssignment::ShardOf(SlotId slot) const {
  const NodeView* owner = view_->OwnerOf(slot);
  return owner != nullptr ? std::optional(owner->shard) : std::nullopt;
}

std::optional<Endpoint> NodeAssignment::ServerOf(SlotId slot) const {
  const NodeView* owner = view_->OwnerOf(slot);
  return owner != nullptr ? std::optional(owner->client) : std::nullopt;
}

std::optional<NodeId> NodeAssignment::PeerOf(SlotId slot) const {
  const OpenSlots::Mark* mark = view_->open_slots().Find(slot);
  return mark != nullptr ? std::optional(mark->peer) : std::nullopt;
}

void NodeControl::Follow(const Event& event) {
  if (const auto* pause = std::get_if<WritePauseChanged>(&event)) {
    leadership_.pause = pause->number;
    leadership_.pause_lasts = pause->at_most;
  } else if (const auto* ended = std::get_if<ElectionEnded>(&event)) {
    // A win without votes is an operator's takeover, and another takeover may exist elsewhere.
    if (ended->how != ElectionEnded::How::kWon || ended->needed == 0) return;
    leadership_.election = {ended->epoch, ended->in_sync, ended->unclean};
    ++leadership_.elections;
  } else if (const auto* role = std::get_if<RoleChanged>(&event)) {
    if (node_ == nullptr || role->id != node_->view()->self().id) return;
    leadership_.awaited = false;
    if (role->to == Role::kReplica) {
      ++leadership_.followings;
      leadership_.election.reset();
    }
  } else if (const auto* failover = std::get_if<FailoverProgress>(&event)) {
    leadership_.awaited = failover->step != FailoverProgress::Step::kTimedOut;
  } else {
    return;
  }
  leadership_changed_ = true;
}

const std::shared_ptr<const ShardAssignment>& NodeControl::assignment() {
  if (std::exchange(leadership_changed_, false) ||
      assignment_->version != node_->views().version()) {
    assignment_ = std::make_shared<NodeAssignment>(
        node_->view(), leadership_, static_cast<const NodeAssignment*>(assignment_.get()));
  }
  return assignment_;
}

ShardControl::BusReport NodeControl::AskBus() const {
  const std::shared_ptr<const ClusterView> view = node_->view();
  const CoreStatus bus = node_->Status();
  BusReport report;
  for (const NodeStatus& node : bus.nodes) {
    if (node.view.primary != view->self().id) continue;
    report.contacts.push_back(
        {node.view.id, node.progress.synced, node.pong_age, node.failure_reports});
  }
  std::vector<health::VoterContact> voters;
  for (const NodeStatus& node : bus.nodes) {
    if (!view->IsVoter(node.view.id)) continue;
    voters.push_back({.self = node.self,
                      .linked = std::ranges::contains(bus.links, node.view.id, &LinkStatus::node),
                      .silence = node.silence,
                      .reported = node.view.health == Health::kFail || node.failure_reports > 0});
  }
  report.voters_there =
      health::VotersAreThere(voters, view->Quorum(), node_->options().node_timeout);
  return report;
}

}  // namespace clusterkit
