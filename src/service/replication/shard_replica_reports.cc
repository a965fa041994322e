// What a replica says of itself, to its control and to the host.

#include <algorithm>
#include <memory>
#include <optional>
#include <variant>

#include "service/replication/shard_replica.h"

namespace clusterkit {

Progress ShardReplica::OwnProgress() const {
  const Position end = copy_.log().end();
  return {end.term, end.offset, copy_.whole() && copy_.health().ok()};
}

ReplicationStatus ShardReplica::Replication(const ShardAssignment& assigned) const {
  ReplicationStatus status;
  status.progress = OwnProgress();
  status.copy = copy_.number();
  status.data_unverified = leader() == nullptr && copy_.log().MayHaveGoneBack(assigned.self.term);
  if (assigned.self.role == Role::kReplica) {
    if (const auto* follower = std::get_if<FollowerRole>(&role_)) follower->Describe(status);
    return status;
  }
  status.obeys_pause = paused() ? assigned.leadership.pause : 0;
  status.obeys_copies = assigned.copies->number;
  if (leader() == nullptr) return status;
  status.confirmed = leader()->sender().Confirmed();
  status.safe_write_waits = replies_.awaited();
  // A replica that holds up a read, a slot move or a restore is dropped from the in-sync set, too.
  if (!status.safe_write_waits || *status.safe_write_waits <= leader()->commit_index()) {
    // Reads go on during a handover, which must not wait for their rounds.
    if (!replies_.HasWrites()) status.safe_write_waits.reset();
    if (leader()->awaited()) status.safe_write_waits = leader()->awaited();
  }
  if (leader()->in_grace() && !paused()) status.safe_write_waits.reset();
  return status;
}

bool ShardReplica::HasNews(const ShardAssignment& assigned) const {
  const ReplicationStatus status = Replication(assigned);
  const ReplicationStatus& told = reported_;
  if (status.copy != told.copy || status.linked_to != told.linked_to ||
      status.progress.synced != told.progress.synced || status.obeys_pause != told.obeys_pause ||
      status.obeys_copies != told.obeys_copies || status.data_unverified != told.data_unverified) {
    return true;
  }
  if (paused() && status != told) return true;
  const ShardCopies& copies = *assigned.copies;
  const bool settled = copies.state == ShardCopies::State::kReady &&
                       copies.agreed.members == copies.must_have &&
                       copies.must_have.size() == status.confirmed.size() + 1;
  return !settled && status.confirmed != told.confirmed;
}

void ShardReplica::Report() {
  reported_ = Replication(*context_.Assignment());
  context_.control().ReportReplication(reported_);
}

bool ShardReplica::IsReady() const {
  if (trust_.diverged || !copy_.health().ok() || copy_.loading().backup != 0) return false;

  const std::shared_ptr<const ShardAssignment> assigned = context_.Assignment();
  if (!assigned->open || assigned->data_missing) return false;
  const ShardAssignment::Relative* own = assigned->FindRelative(assigned->self.shard);
  if (own == nullptr || own->slots.Empty()) return true;  // A shard without slots has no data.
  return copy_.whole() && (own->primary != assigned->self.id ||
                           (primary() != nullptr && !primary()->ChecksRestart()));
}

ShardReplica::Status ShardReplica::status() const {
  Status status;
  status.ready = context_.started() && IsReady();
  status.slots_to_move = moves_.CountSlotsToMove();
  status.waiting = requests_.held() + replies_.waiting();
  status.health = copy_.health();
  status.agreement = trust_.agreement;
  status.leads = leader() != nullptr && context_.Now() < context_.Assignment()->safe_until();
  status.restoring = copy_.loading().backup != 0;
  status.records = copy_.log().end().offset;
  if (leader() == nullptr) return status;
  for (const CopySender::Progress& replica : leader()->sender().ProgressOfAll()) {
    status.replicas.push_back({replica.node, replica.confirmed, static_cast<int>(replica.slots)});
  }
  return status;
}

}  // namespace clusterkit
