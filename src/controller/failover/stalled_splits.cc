#include "controller/failover/stalled_splits.h"

#include <algorithm>
#include <utility>

namespace clusterkit::metadata {
namespace {

// A primary cannot if it is handing over already, or if LeaderlessShards is about to replace it.
bool CanHandOver(const ShardDescriptor& shard, HeardFrom heard) {
  const ReplicaReport* said = ReportOf(shard.primary_id(), heard);
  return said != nullptr && said->progress_term.value_or(shard.term) == shard.term &&
         shard.successor.IsZero() && !shard.in_sync.open();
}

}  // namespace

std::optional<NodeId> StalledSplits::Judge(const Content& content, const ShardDescriptor& source,
                                           HeardFrom heard, Instant now) {
  const ReplicaReport* said = ReportOf(source.primary_id(), heard);
  if (said == nullptr || source.exports.empty() || source.term == Epoch() ||
      said->awaits_target != source.term)
    return std::nullopt;
  const ShardDescriptor* target = content.Find(source.exports.front().to);
  if (target == nullptr || !CanHandOver(*target, heard)) return std::nullopt;

  Stall& stall = stalls_[target->id];
  if (stall.claimed != target->slots.Count()) stall = {.claimed = target->slots.Count()};
  Turn& turn = stall.turn;
  if (turn.target_term != target->term) turn = {.target_term = target->term, .source_term = {}};
  if (std::exchange(turn.source_term, source.term) != source.term) ++turn.source_terms;
  turn.waited += turn.clock.Tick(now);

  // The source needs time to reach a new primary, and a split that no pair can finish must not keep
  // the target's clients waiting for one handover after another.
  if (turn.waited < health::BackOff(options_.StallTimeout(), stall.handovers + 1,
                                    health::kTimeoutsToRetry * options_.node_timeout))
    return std::nullopt;
  // A source without a successor has no further copy to try, whatever its in-sync set says.
  if (turn.source_terms < source.in_sync.members.size() &&
      ChooseSuccessor(content, source, {}, heard).best)
    return std::nullopt;
  const std::optional<NodeId> next = ChooseUntried(content, *target, heard, stall.tried);
  if (!next) return std::nullopt;
  ++stall.handovers;
  turn = {};
  return next;
}

// A replica counts as tried even if its handover fails. After the last one, all are tried again.
std::optional<NodeId> StalledSplits::ChooseUntried(const Content& content,
                                                   const ShardDescriptor& target, HeardFrom heard,
                                                   std::vector<NodeId>& tried) {
  const auto untried = [&](const NodeId& node) {
    const Report* report = heard(node);
    // A node that the controller does not hear itself may still be the one that the source reaches.
    const bool fits = report != nullptr && !report->departs &&
                      (report->hosting == nullptr || !report->hosting->yields) &&
                      !std::ranges::contains(tried, node);
    return fits ? report : nullptr;
  };
  std::optional<ElectRequest> best = ChooseSuccessor(content, target, {}, untried).best;
  if (!best) {
    tried.clear();
    best = ChooseSuccessor(content, target, {}, untried).best;
  }
  if (!best) return std::nullopt;
  if (tried.empty()) tried.push_back(target.primary);
  tried.push_back(best->candidate);
  return best->candidate;
}

void StalledSplits::Tidy(const Content& content) {
  absl::erase_if(stalls_, [&](const auto& entry) {
    const ShardDescriptor* target = content.Find(entry.first);
    return target == nullptr || !content.IsSplitting(*target);
  });
}

}  // namespace clusterkit::metadata
