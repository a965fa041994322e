#include "core/record/absences.h"

#include <utility>

namespace clusterkit::record {

void Absences::Update() {
  View();
  if (std::exchange(near_version_, table_.near_version()) == table_.near_version()) return;
  absl::erase_if(since_, [this](const auto& entry) {
    const KnownNode* node = table_.Find(entry.first);
    return node == nullptr || node->far || node->health == Health::kOnline;
  });
  const auto is_present = [this](const NodeId& id) {
    const KnownNode* node = table_.Find(id);
    return node != nullptr && !node->far && !table_.troubled().contains(id);
  };
  absl::erase_if(present_since_, [&](const auto& entry) { return !is_present(entry.first); });
  present_since_.try_emplace(table_.self_id(), now_);
  for (const NodeId& id : table_.Near()) {
    if (!table_.troubled().contains(id)) {
      present_since_.try_emplace(id, now_);
    } else if (table_.Find(id)->health != Health::kOnline) {
      since_.try_emplace(id, now_);
    }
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

bool Absences::Replaced(const NodeId& peer) const {
  return Failed(peer) && table_.facts(peer).stranger.has_value();
}

bool Absences::Gone(const NodeId& peer) const {
  return AwayFor(peer) >= options_.RetireAfter() || Replaced(peer);
}

}  // namespace clusterkit::record
