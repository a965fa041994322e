#include "controller/failover/shard_failover.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/sweep.h"

namespace clusterkit::metadata {

std::vector<ShardId> ShardFailover::Advance(HeardFrom heard, Proposal& proposal) {
  leaderless_.Tidy(proposal.content(), now_);
  stalled_splits_.Tidy(proposal.content());
  std::vector<ShardId> shards = ShardsToLookAt(proposal.content());
  for (const ShardId& shard : shards) {
    ApplyRequests(shard, heard, proposal);
    WatchSplit(shard, heard, proposal);
    FailOver(shard, heard, proposal);
    WatchHandOver(shard, heard, proposal);
  }
  return shards;
}

// Returns the shards whose nodes or metadata have changed, and the next few of all others. The
// latter find what only the passing of time has changed.
std::vector<ShardId> ShardFailover::ShardsToLookAt(const Content& content) {
  absl::btree_set<ShardId> shards;
  const auto edited = table_.EditedSince(std::exchange(edits_, table_.edits()));
  const auto seen = std::exchange(seen_, metadata_.applied().content);
  absl::btree_set<NodeId> nodes = std::exchange(reported_, {});
  const size_t descriptors = content.shards.size();
  const bool all = seen == nullptr || !edited;
  for (size_t left = all ? descriptors : std::min(descriptors, kSlice); left > 0; --left)
    shards.insert(content.shards.At(next_row_++ % descriptors).id);
  if (shards.size() < descriptors) {
    nodes.insert(edited->begin(), edited->end());
    nodes.insert(table_.self_id());
    for (const SlowNode& slow : content.slow) {
      if (slow.wait && !seen->IsOnProbation(slow.node)) nodes.insert(slow.node);
    }
    for (const NodeId& node : nodes) {
      for (const ShardId& shard : metadata_.index().HostedBy(node)) shards.insert(shard);
    }
    const auto changed = [&](const ShardDescriptor* was, const ShardDescriptor* is) {
      shards.insert((is != nullptr ? is : was)->id);
    };
    const auto moved = [&](const Replica* was, const Replica* is) {
      shards.insert((is != nullptr ? is : was)->id.shard);
    };
    content.shards.ForEachChange(seen->shards, changed);
    content.hosted.ForEachChange(seen->hosted, moved);
    for (const auto& [shard, leaderless] : leaderless_.shards()) shards.insert(shard);
  }
  std::vector<ShardId> hosted;
  for (const ShardId& shard : shards) {
    const ShardDescriptor* descriptor = content.Find(shard);
    if (descriptor != nullptr && descriptor->hosted) hosted.push_back(shard);
  }
  return hosted;
}

void ShardFailover::ApplyRequests(const ShardId& shard, HeardFrom heard, Proposal& proposal) {
  const Content& content = proposal.content();
  const ReplicaId primary = content.Find(shard)->primary_id();
  const ReplicaReport* replica = ReportOf(primary, heard);
  if (replica == nullptr) return;
  if (replica->in_sync)
    proposal.SetInSync(primary, heard(primary.node)->process, *replica->in_sync);
  if (replica->taken != nullptr) proposal.Claim(shard, *replica->taken);
  if (!replica->elect) return;
  // Either the primary's own place, or its consent to a successor.
  ElectRequest request = *replica->elect;
  if (!content.Has({request.candidate, shard})) return;
  const Report* report = heard(request.candidate);
  if (report == nullptr) return;
  request.process = report->process;
  request.anyway = false;
  const ShardDescriptor& descriptor = *content.Find(shard);
  const bool handover_failed = request.candidate == descriptor.primary &&
                               request.rests_on == descriptor.term &&
                               !descriptor.successor.IsZero();
  // A primary on probation is probably at fault itself, and must not run out of successors.
  if (handover_failed && !content.IsOnProbation(primary.node))
    health_.BackOff(descriptor.successor);
  proposal.Elect(shard, request);
}

void ShardFailover::FailOver(const ShardId& shard, HeardFrom heard, Proposal& proposal) {
  const ShardDescriptor& descriptor = *proposal.content().Find(shard);
  const NodeId node = descriptor.primary;
  const LeaderlessShards::Decision decision =
      leaderless_.Judge(proposal.content(), descriptor, health_.HasFailed(node), heard, now_);
  if (!decision.elect) return;
  if (decision.stalled) {
    telemetry_.Tell(
        {RecordEvent::Kind::kMisplaced,
         absl::StrCat("shard ", shard.ToHex().substr(0, 8), ": the primary at node ",
                      node.ToHex().substr(0, 8), " makes no progress, and is replaced")});
  }
  proposal.Elect(shard, *decision.elect);
}

void ShardFailover::WatchSplit(const ShardId& source, HeardFrom heard, Proposal& proposal) {
  const Content& content = proposal.content();
  const std::optional<NodeId> next =
      stalled_splits_.Judge(content, *content.Find(source), heard, now_);
  if (!next) return;
  const ShardId target = content.Find(source)->exports.front().to;
  telemetry_.Tell(
      {RecordEvent::Kind::kMisplaced,
       absl::StrCat("shard ", target.ToHex().substr(0, 8), ": node ",
                    content.Find(target)->primary.ToHex().substr(0, 8), " hands over to node ",
                    next->ToHex().substr(0, 8), ", because the split from shard ",
                    source.ToHex().substr(0, 8), " stands still")});
  proposal.Edit().Find(target)->successor = *next;
}

void ShardFailover::WatchHandOver(const ShardId& shard, HeardFrom heard, Proposal& proposal) {
  const Content& content = proposal.content();
  const ShardDescriptor& descriptor = *content.Find(shard);
  const auto stays = [&](const NodeId& node) {
    const Report* report = heard(node);
    return report != nullptr && !(report->departs && !report->leaves);
  };
  if (!descriptor.successor.IsZero()) {
    if (!stays(descriptor.successor) || !descriptor.in_sync.AdmitsCopyAt(descriptor.successor))
      proposal.Edit().Find(shard)->successor = {};
    return;
  }
  const Report* report = heard(descriptor.primary);
  if (report == nullptr || descriptor.in_sync.open()) return;
  const bool stops = !stays(descriptor.primary);
  const bool yields = report->hosting != nullptr && report->hosting->yields;
  if (!stops && !yields && !content.IsOnProbation(report->id.node)) return;
  // A primary that stays would get the shard back from a node that has just lost one, for ever.
  const auto fit = [&](const NodeId& node) {
    const Report* other = heard(node);
    const bool healthy = health_.ConditionOf(node, other, content) == health::Condition::kHealthy;
    return stops || healthy ? other : nullptr;
  };
  const std::optional<ElectRequest> best = ChooseSuccessor(content, descriptor, {}, fit).best;
  if (!best) return;
  // Two nodes that yield must not pass a primary back and forth.
  const Replica& transferee = *content.hosted.Find(ReplicaId{best->candidate, shard});
  if (stops ? stays(best->candidate)
            : !transferee.leaving && WantsPrimaries(*heard(best->candidate), content))
    proposal.Edit().Find(shard)->successor = best->candidate;
}

}  // namespace clusterkit::metadata
