#include "metadata/absences.h"

#include <optional>
#include <utility>
#include <vector>

namespace clusterkit::metadata {

void Absences::Update() {
  View();
  std::optional<std::vector<NodeId>> edited =
      table_.EditedSince(std::exchange(edits_, table_.edits()));
  if (!edited) {
    edited = table_.Near();
    for (const auto* known : {&since_, &present_since_}) {
      for (const auto& [id, since] : *known) edited->push_back(id);
    }
  }
  present_since_.try_emplace(table_.self_id(), now_);
  const auto follow = [this](absl::btree_map<NodeId, Instant>& since, const NodeId& id, bool so) {
    if (so) {
      since.try_emplace(id, now_);
    } else {
      since.erase(id);
    }
  };
  for (const NodeId& id : *edited) {
    const KnownNode* node = table_.Find(id);
    const bool near = node != nullptr && !node->far;
    follow(since_, id, near && node->health != Health::kOnline);
    follow(present_since_, id, near && !table_.troubled().contains(id));
  }
}

absl::Duration Absences::PresentFor(const NodeId& node) const {
  const auto found = present_since_.find(node);
  return found == present_since_.end() ? absl::ZeroDuration() : now_ - found->second;
}

absl::Duration Absences::AwayFor(const NodeId& peer) const {
  const auto found = since_.find(peer);
  const KnownNode* node = found == since_.end() ? nullptr : table_.Find(peer);
  if (node == nullptr || node->health == Health::kOnline) return absl::ZeroDuration();
  return now_ - found->second;
}

bool Absences::Failed(const NodeId& peer) const { return AwayFor(peer) >= options_.node_timeout; }

std::optional<NodeId> Absences::ReplacedBy(const NodeId& peer) const {
  if (!Failed(peer)) return std::nullopt;
  // A node that dials its own address gets no answer.
  const Endpoint& bus = table_.Find(peer)->bus;
  if (!bus.host.empty() && bus == self().bus) return table_.self_id();
  return table_.facts(peer).stranger;
}

bool Absences::Gone(const NodeId& peer) const {
  return AwayFor(peer) >= options_.RetireAfter() || Replaced(peer);
}

}  // namespace clusterkit::metadata
