#include "core/record/absences.h"

namespace clusterkit::record {

void Absences::Update() {
  absl::erase_if(since_, [this](const auto& entry) {
    const KnownNode* node = table_.Find(entry.first);
    return node == nullptr || node->health == Health::kOnline;
  });
  const ClusterView& view = View();
  if (table_.all_well()) return;
  for (const auto& node : view.nodes()) {
    if (node->health != Health::kOnline) since_.try_emplace(node->id, now_);
  }
}

absl::Duration Absences::AwayFor(const NodeId& peer) const {
  const auto found = since_.find(peer);
  const KnownNode* node = found == since_.end() ? nullptr : table_.Find(peer);
  if (node == nullptr || node->health == Health::kOnline) return absl::ZeroDuration();
  return now_ - found->second;
}

bool Absences::Failed(const NodeId& peer) const { return AwayFor(peer) >= options_.node_timeout; }

bool Absences::Gone(const NodeId& peer) const {
  return AwayFor(peer) >= options_.RetireAfter() ||
         (Failed(peer) && table_.facts(peer).stranger.has_value());
}

}  // namespace clusterkit::record
