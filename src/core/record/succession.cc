#include "core/record/succession.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/sweep.h"

namespace clusterkit::record {

std::vector<ShardId> Succession::Advance(HeardFrom heard, Proposal& proposal) {
  vacancies_.Tidy(proposal.content(), now_);
  stalled_splits_.Tidy(proposal.content());
  std::vector<ShardId> shards = ShardsToLookAt(proposal.content());
  for (const ShardId& shard : shards) {
    Grant(shard, heard, proposal);
    WatchSplit(shard, heard, proposal);
    FailOver(shard, heard, proposal);
    WatchHandOver(shard, heard, proposal);
  }
  return shards;
}

// Those that news may concern, and a slice of the others: not all that counts comes as news.
std::vector<ShardId> Succession::ShardsToLookAt(const Content& content) {
  absl::btree_set<ShardId> shards;
  const auto edited = table_.EditedSince(std::exchange(edits_, table_.edits()));
  const auto seen = std::exchange(seen_, metadata_.applied().content);
  absl::btree_set<NodeId> nodes = std::exchange(reported_, {});
  const size_t rows = content.rows.size();
  const bool all = seen == nullptr || !edited;
  for (size_t left = all ? rows : std::min(rows, kSlice); left > 0; --left)
    shards.insert(content.rows.At(next_row_++ % rows).shard);
  if (shards.size() < rows) {
    nodes.insert(edited->begin(), edited->end());
    nodes.insert(table_.self_id());
    for (const SlowNode& slow : content.slow) {
      if (slow.wait && !seen->IsOnProbation(slow.node)) nodes.insert(slow.node);
    }
    for (const NodeId& node : nodes) {
      for (const ShardId& shard : metadata_.index().HostedBy(node)) shards.insert(shard);
    }
    const auto add = [&](const auto* was, const auto* is) {
      shards.insert((is != nullptr ? is : was)->shard);
    };
    content.rows.ForEachChange(seen->rows, add);
    content.hosted.ForEachChange(seen->hosted, add);
    for (const auto& [shard, vacancy] : vacancies_.shards()) shards.insert(shard);
  }
  std::vector<ShardId> hosted;
  for (const ShardId& shard : shards) {
    const Row* row = content.Find(shard);
    if (row != nullptr && content.IsHosted(row->primary)) hosted.push_back(shard);
  }
  return hosted;
}

void Succession::Grant(const ShardId& shard, HeardFrom heard, Proposal& proposal) {
  const Content& content = proposal.content();
  const Member& primary = *content.Find(content.Find(shard)->primary);
  const ReplicaReport* replica = ReportOf(primary, heard);
  if (replica == nullptr) return;
  Report sender;
  sender.seat = primary.seat;
  sender.process = heard(NodeOf(primary))->process;
  if (replica->in_sync) proposal.SetInSync(sender, *replica->in_sync);
  if (replica->taken != nullptr) proposal.Claim(shard, *replica->taken);
  if (!replica->elect) return;
  // Either the primary's own place, or its consent to a successor.
  ElectRequest request = *replica->elect;
  const Member* candidate = content.Find(request.candidate);
  if (candidate == nullptr || candidate->shard != shard) return;
  const Report* report = heard(NodeOf(*candidate));
  if (report == nullptr) return;
  request.process = report->process;
  request.anyway = false;
  const Row& row = *content.Find(shard);
  const bool handover_failed =
      request.candidate == row.primary && request.rests_on == row.term && !row.successor.IsZero();
  // A primary on probation is probably at fault itself, and must not run out of successors.
  if (handover_failed && !content.IsOnProbation(NodeOf(primary)))
    health_.BackOff(ReplicaAt(row.successor, shard));
  proposal.Elect(request);
}

void Succession::FailOver(const ShardId& shard, HeardFrom heard, Proposal& proposal) {
  const Row& row = *proposal.content().Find(shard);
  const NodeId node = ReplicaAt(row.primary, shard);
  const Vacancies::Decision decision =
      vacancies_.Judge(proposal.content(), row, health_.HasFailed(node), heard, now_);
  if (!decision.elect) return;
  if (decision.stalled) {
    journal_.Tell({RecordEvent::Kind::kMisplaced,
                   absl::StrCat("shard ", shard.ToHex().substr(0, 8), ": the primary at node ",
                                node.ToHex().substr(0, 8), " makes no progress, and is replaced")});
  }
  proposal.Elect(*decision.elect);
}

void Succession::WatchSplit(const ShardId& source, HeardFrom heard, Proposal& proposal) {
  const Content& content = proposal.content();
  const std::optional<NodeId> next =
      stalled_splits_.Judge(content, *content.Find(source), heard, now_);
  if (!next) return;
  const ShardId target = content.Find(*next)->shard;
  const auto node_of = [&](const NodeId& replica) {
    return NodeOf(*content.Find(replica)).ToHex().substr(0, 8);
  };
  journal_.Tell({RecordEvent::Kind::kMisplaced,
                 absl::StrCat("shard ", target.ToHex().substr(0, 8), ": node ",
                              node_of(content.Find(target)->primary), " hands over to node ",
                              node_of(*next), ", because the split from shard ",
                              source.ToHex().substr(0, 8), " stands still")});
  proposal.Edit().Find(target)->successor = *next;
}

void Succession::WatchHandOver(const ShardId& shard, HeardFrom heard, Proposal& proposal) {
  const Content& content = proposal.content();
  const Row& row = *content.Find(shard);
  const auto stays = [&](const NodeId& replica) {
    const Report* report = heard(NodeOf(*content.Find(replica)));
    return report != nullptr && !(report->departs && !report->leaves);
  };
  if (!row.successor.IsZero()) {
    if (!stays(row.successor) || !row.in_sync.AdmitsCopyAt(row.successor))
      proposal.Edit().Find(shard)->successor = {};
    return;
  }
  const Report* report = heard(NodeOf(*content.Find(row.primary)));
  if (report == nullptr || row.in_sync.open()) return;
  const bool stops = !stays(row.primary);
  const bool yields = report->hosting != nullptr && report->hosting->yields;
  if (!stops && !yields && !content.IsOnProbation(report->seat.node)) return;
  // A primary that stays would get the shard back from a node that has just lost one, for ever.
  const auto fit = [&](const NodeId& node) {
    const Report* other = heard(node);
    const bool healthy = health_.ConditionOf(node, other, content) == health::Condition::kHealthy;
    return stops || healthy ? other : nullptr;
  };
  const std::optional<ElectRequest> best = ChooseSuccessor(content, row, {}, fit).best;
  if (!best) return;
  // Two nodes that yield must not pass a primary back and forth.
  const Member& transferee = *content.Find(best->candidate);
  if (stops ? stays(best->candidate)
            : !transferee.leaving && WantsPrimaries(*heard(NodeOf(transferee)), content))
    proposal.Edit().Find(shard)->successor = best->candidate;
}

}  // namespace clusterkit::record
