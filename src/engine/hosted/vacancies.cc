#include "engine/hosted/vacancies.h"

#include <algorithm>
#include <span>
#include <utility>

namespace clusterkit::record {

Vacancies::Decision Vacancies::Judge(const Content& content, const Row& row, bool failed,
                                     HeardFrom heard, Instant now) {
  const Member& primary = *content.Find(row.primary);
  const ReplicaReport* said = ReportOf(primary, heard);
  const bool gives_up = said != nullptr && said->gives_up == row.term;
  const bool unelected = said != nullptr && said->serves && row.term == Epoch();
  if (said != nullptr && !gives_up && !unelected && said->serves.value_or(row.term) == row.term) {
    vacant_.erase(row.shard);
    return {};
  }
  const bool unopened = said == nullptr && heard(NodeOf(primary)) != nullptr;
  const bool unable = failed || gives_up || (unopened && !row.in_sync.open());
  const Successor successor =
      Choose(content, row, gives_up ? said->successors : std::vector<NodeId>(), heard, now);

  // A new term, a new set, and the return of another copy may each end the stall.
  const Vacancy fresh{row.term, row.in_sync.version,
                      health::RunningClock(now, health::kLongestLook)};
  Vacancy& vacancy = vacant_.try_emplace(row.shard, fresh).first->second;
  if (vacancy.term != fresh.term || vacancy.set != fresh.set || !successor.best) vacancy = fresh;
  vacancy.waited += vacancy.clock.Tick(now);

  Decision decision;
  const bool steps_down = gives_up && !said->successors.empty();
  if (steps_down) back_offs_.Begin(NodeOf(primary), now);
  // Any candidate has all safe writes. The freshest also has the most fast ones.
  const absl::Duration for_freshest = successor.final ? absl::ZeroDuration() : options_.RankUnit();
  if (vacancy.waited < (unable ? for_freshest : Timeout(row))) return decision;
  // The copy that a recovery has chosen commits nothing until another one has caught up with it,
  // however long that takes. Any successor would have less.
  if (!unable && row.in_sync.open() && row.in_sync.tainted && content.HasData(row)) return decision;
  decision.elect = successor.best;
  if (!decision.elect) return decision;
  decision.stalled = !unable;
  // A primary that steps down has had its turn, too, or two nodes could pass the shard to and fro.
  if (unable && !steps_down) return decision;
  back_offs_.Begin(NodeOf(primary), now);
  std::vector<Loss>& losses = losses_[row.shard];
  losses.insert(losses.begin(), {NodeOf(primary), now});
  if (losses.size() > kMaxCopies) losses.pop_back();
  return decision;
}

absl::Duration Vacancies::Timeout(const Row& row) const {
  // A new shard opens its state machines first, and has no client that waits.
  if (row.in_sync.open()) return options_.node_timeout;
  const auto losses = losses_.find(row.shard);
  const auto of_other = [&](const Loss& loss) {
    return loss.node != ReplicaAt(row.primary, row.shard);
  };
  // A node that placement tries again has earned no longer timeout by its own last failures.
  std::span<const Loss> lost;
  if (losses != losses_.end()) lost = losses->second;
  const int64_t doublings = lost.end() - std::ranges::find_if(lost, of_other);
  return health::BackOff(options_.StallTimeout(), doublings, options_.node_timeout);
}

// Healthy nodes come first, and a node that has lost this shard comes after the others. A copy that
// is known to differ comes last of all.
Successor Vacancies::Choose(const Content& content, const Row& row,
                            const std::vector<NodeId>& among, HeardFrom heard, Instant now) const {
  const auto found = losses_.find(row.shard);
  std::span<const Loss> barred;
  if (found != losses_.end()) barred = found->second;
  const auto is_doubtful = [&](const Report& report) {
    const bool backs_off = back_offs_.HadBefore(report.seat.node, now);
    return health::Judge(EvidenceIn(report, content, backs_off)) != health::Condition::kHealthy;
  };
  // After a recovery the copies may differ by safe writes, so freshness outweighs a suspicion.
  const bool recovers = row.in_sync.open() && row.in_sync.tainted;
  std::optional<Successor> last_resort;
  for (bool direct = !recovers;;) {
    const Successor successor = ChooseSuccessor(content, row, among, [&](const NodeId& node) {
      const Report* report =
          !std::ranges::contains(barred, node, &Loss::node) ? heard(node) : nullptr;
      return report != nullptr && direct && is_doubtful(*report) ? nullptr : report;
    });
    if (successor.best && !successor.differs) return successor;
    if (successor.best && !last_resort) last_resort = successor;
    if (!direct && barred.empty()) return last_resort.value_or(successor);
    if (!std::exchange(direct, false)) barred = barred.first(barred.size() - 1);
  }
}

void Vacancies::Tidy(const Content& content, Instant now) {
  absl::erase_if(vacant_, [&](const auto& entry) { return content.Find(entry.first) == nullptr; });
  for (auto& [shard, losses] : losses_)
    std::erase_if(losses, [&](const Loss& loss) {
      return now - loss.at > health::kTimeoutsToRetry * options_.node_timeout;
    });
  absl::erase_if(losses_, [](const auto& entry) { return entry.second.empty(); });
}

}  // namespace clusterkit::record
