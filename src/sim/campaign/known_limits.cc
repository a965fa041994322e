#include "sim/campaign/known_limits.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

namespace clusterkit::sim {

KnownLimits::KnownLimits(Cluster& cluster, std::function<bool()> broken)
    : cluster_(cluster), broken_(std::move(broken)) {
  // The view shows a node's new voters when the node has saved them, and so does the event.
  cluster.AddEventSink([this](const Cluster::TracedEvent& traced) {
    if (!std::holds_alternative<NodeRemoved>(traced.event) || !cluster_.Running(traced.node) ||
        forgetting_.erase(traced.node) == 0)
      return;
    split_ = split_ || MajoritiesMayMiss(*cluster_.node(traced.node).view());
  });
  cluster.AddRecordSink([this](const Name& name, const RecordEvent& event) {
    if (event.kind != RecordEvent::Kind::kAdopted || !cluster_.Running(name)) return;
    const std::shared_ptr<const ClusterView> view = cluster_.node(name).view();
    if (view->record() == nullptr || view->record()->generation > 0) return;
    SlotSet unowned = SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}});
    for (const NodeView* owner : view->slot_owners())
      unowned.Remove(view->slots().SlotsOf(owner->id));
    switches_.try_emplace(view->record()->cluster_id, unowned);
  });
}

bool KnownLimits::MajoritiesMayMiss(const ClusterView& view) const {
  const auto spare = [](const ClusterView& of) { return std::ssize(of.voters()) - of.Quorum(); };
  return std::ranges::any_of(cluster_.names(), [&](const Name& name) {
    if (!cluster_.Running(name)) return false;
    const std::shared_ptr<const ClusterView> other = cluster_.node(name).view();
    const auto common =
        std::ranges::count_if(view.voters(), [&](const NodeId& id) { return other->IsVoter(id); });
    return !view.voters().empty() && !other->voters().empty() &&
           common <= spare(view) + spare(*other);
  });
}

void KnownLimits::OnCommand(const Command& command) {
  if (command.name() != "forget") return;
  const Name& node = command.words()[0];
  if (!cluster_.Running(node) || cluster_.node(node).view()->record() != nullptr) return;
  // What went wrong before the command is not its consequence.
  if (split_ || (!asked_ && broken_())) return;
  asked_ = true;
  forgetting_.insert(node);
}

void KnownLimits::Excuse(Violations& violations, Excuses& excuses) const {
  if (!split_) return;
  const auto follows = [](const Violation& violation) {
    return violation.rule == "one-server" || violation.rule == "slots-move-up" ||
           violation.rule == "one-winner";
  };
  if (std::erase_if(violations, follows) > 0) excuses.insert("known limit: two clusters by forget");
}

SlotSet KnownLimits::UnownedAtSwitch(uint64_t cluster_id) const {
  const auto found = switches_.find(cluster_id);
  return found == switches_.end() ? SlotSet() : found->second;
}

}  // namespace clusterkit::sim
