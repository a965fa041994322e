#include "controller/failover/leaderless_shards.h"

#include <algorithm>
#include <span>
#include <utility>

namespace clusterkit::metadata {

LeaderlessShards::Decision LeaderlessShards::Judge(const Content& content,
                                                   const ShardDescriptor& shard, bool failed,
                                                   HeardFrom heard, Instant now) {
  const ReplicaReport* said = ReportOf(shard.primary_id(), heard);
  const bool gives_up = said != nullptr && said->gives_up == shard.term;
  const bool unelected = said != nullptr && said->progress_term && shard.term == Epoch();
  if (said != nullptr && !gives_up && !unelected &&
      said->progress_term.value_or(shard.term) == shard.term) {
    vacant_.erase(shard.id);
    return {};
  }
  const bool unopened = said == nullptr && heard(shard.primary) != nullptr;
  const bool unable = failed || gives_up || (unopened && !shard.in_sync.open());
  const Successor successor =
      Choose(content, shard, gives_up ? said->successors : std::vector<NodeId>(), heard, now);

  // A new term, a new set, and the return of another copy may each end the stall.
  const Leaderless fresh{shard.term, shard.in_sync.version,
                         health::RunningClock(now, health::kLongestLook)};
  Leaderless& leaderless = vacant_.try_emplace(shard.id, fresh).first->second;
  if (leaderless.term != fresh.term || leaderless.set != fresh.set || !successor.best)
    leaderless = fresh;
  leaderless.waited += leaderless.clock.Tick(now);

  Decision decision;
  const bool steps_down = gives_up && !said->successors.empty();
  if (steps_down) back_offs_.Begin(shard.primary, now);
  // Any candidate has all safe writes. The freshest also has the most fast ones.
  const absl::Duration for_freshest = successor.final ? absl::ZeroDuration() : options_.RankUnit();
  if (leaderless.waited < (unable ? for_freshest : Timeout(shard))) return decision;
  // The copy that a recovery has chosen commits nothing until another one has caught up with it,
  // however long that takes. Any successor would have less.
  if (!unable && shard.in_sync.open() && shard.in_sync.tainted && content.HasData(shard))
    return decision;
  decision.elect = successor.best;
  if (!decision.elect) return decision;
  decision.stalled = !unable;
  // A primary that steps down has had its turn, too, or two nodes could pass the shard to and fro.
  if (unable && !steps_down) return decision;
  back_offs_.Begin(shard.primary, now);
  std::vector<Loss>& losses = losses_[shard.id];
  losses.insert(losses.begin(), {shard.primary, now});
  if (losses.size() > kMaxCopies) losses.pop_back();
  return decision;
}

absl::Duration LeaderlessShards::Timeout(const ShardDescriptor& shard) const {
  // A new shard opens its state machines first, and has no client that waits.
  if (shard.in_sync.open()) return options_.node_timeout;
  const auto losses = losses_.find(shard.id);
  const auto of_other = [&](const Loss& loss) { return loss.node != shard.primary; };
  // A node that placement tries again has earned no longer timeout by its own last failures.
  std::span<const Loss> lost;
  if (losses != losses_.end()) lost = losses->second;
  const int64_t doublings = lost.end() - std::ranges::find_if(lost, of_other);
  return health::BackOff(options_.StallTimeout(), doublings, options_.node_timeout);
}

// Healthy nodes come first, and a node that has lost this shard comes after the others. A copy that
// is known to differ comes last of all.
Successor LeaderlessShards::Choose(const Content& content, const ShardDescriptor& shard,
                                   const std::vector<NodeId>& among, HeardFrom heard,
                                   Instant now) const {
  const auto found = losses_.find(shard.id);
  std::span<const Loss> barred;
  if (found != losses_.end()) barred = found->second;
  const auto is_doubtful = [&](const Report& report) {
    const bool backs_off = back_offs_.HadBefore(report.id.node, now);
    return health::Judge(EvidenceIn(report, content, backs_off)) != health::Condition::kHealthy;
  };
  // After a recovery the copies may differ by safe writes, so freshness outweighs a suspicion.
  const bool recovers = shard.in_sync.open() && shard.in_sync.tainted;
  std::optional<Successor> last_resort;
  for (bool healthy_only = !recovers;;) {
    const Successor successor = ChooseSuccessor(content, shard, among, [&](const NodeId& node) {
      const Report* report =
          !std::ranges::contains(barred, node, &Loss::node) ? heard(node) : nullptr;
      return report != nullptr && healthy_only && is_doubtful(*report) ? nullptr : report;
    });
    if (successor.best && !successor.differs) return successor;
    if (successor.best && !last_resort) last_resort = successor;
    if (!healthy_only && barred.empty()) return last_resort.value_or(successor);
    if (!std::exchange(healthy_only, false)) barred = barred.first(barred.size() - 1);
  }
}

void LeaderlessShards::Tidy(const Content& content, Instant now) {
  absl::erase_if(vacant_, [&](const auto& entry) { return content.Find(entry.first) == nullptr; });
  for (auto& [shard, losses] : losses_)
    std::erase_if(losses, [&](const Loss& loss) {
      return now - loss.at > health::kTimeoutsToRetry * options_.node_timeout;
    });
  absl::erase_if(losses_, [](const auto& entry) { return entry.second.empty(); });
}

}  // namespace clusterkit::metadata
