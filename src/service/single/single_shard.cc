#include "service/single/single_shard.h"

#include <variant>

#include "base/status_macros.h"
#include "service/reporting.h"

namespace clusterkit {

absl::StatusOr<Transport::Handler*> SingleShard::TakeOver() {
  Attach(&context_.node());
  CLUSTERKIT_RETURN_IF_ERROR(shard_.Start(node_, this, std::nullopt));
  return shard_.links();
}

bool SingleShard::JoinFounders(std::vector<Endpoint> founders, int copies) {
  if (seeds_) return false;
  if (!keeper_) keeper_.emplace(context_, copies);
  joining_.emplace(context_, Founding{std::move(founders), copies});
  return true;
}

void SingleShard::OnSeeds(int copies) {
  keeper_.emplace(context_, copies);
  shard_.Report();
}

void SingleShard::Tick(bool left) {
  if (joining_ && !left) joining_->Tick(shard_.has_data());
  if (seeds_ && !left) WatchPrimary();
  shard_.Tick();
  if (keeper_ && !left) keeper_->Tick(shard_.ReplicatedAt());
}

// If a founder is lost before any replica has copied its empty shard, no replica stands for
// election. This one then stands with a copy that no in-sync set names, so the voters elect it only
// if the shard has never had a set, and thus no safe write.
void SingleShard::WatchPrimary() {
  const std::shared_ptr<const ClusterView> view = node_->view();
  const NodeView* primary = view->self().primary ? view->Find(*view->self().primary) : nullptr;
  if (shard_.has_data() || view->record() == nullptr || primary == nullptr ||
      primary->health != Health::kFail || primary->slot_count == 0) {
    return rescue_.reset();
  }
  const Instant now = context_.Now();
  // Replicas that have data go first.
  if (!rescue_ || rescue_->term != primary->term) {
    rescue_ = Rescue{primary->term, context_.Draw(), now + node_->options().node_timeout};
  }
  if (now < rescue_->next_try || rescue_->refused || node_->options().no_failover) return;
  rescue_->stands = true;
  rescue_->next_try = now + node_->options().manual_failover_timeout;
  ReportReplication({});
  node_->Failover(FailoverMode::kForce).IgnoreError();
}

void SingleShard::ReportReplication(const ReplicationStatus& status) {
  // A node that names no copy is not elected, so it serves nothing that a founding could undo.
  if (seeds_ && seeds_->founding()) return node_->ReportReplication({});
  if (!rescue_ || !rescue_->stands || rescue_->refused) return node_->ReportReplication(status);
  ReplicationStatus empty;
  empty.progress.synced = true;
  empty.copy = rescue_->copy;
  node_->ReportReplication(empty);
}

void SingleShard::OnEvent(const Event& event) {
  Follow(event);
  shard_.OnAssignment();
  const auto* ended = std::get_if<ElectionEnded>(&event);
  if (rescue_ && ended != nullptr && ended->how == ElectionEnded::How::kNotInSync)
    rescue_->refused = true;
}

void SingleShard::Submit(Request&& request, Instant now) {
  if (!keeper_ || !keeper_->Take(request)) shard_.Submit(std::move(request), now);
}

void SingleShard::FailRequests(const char* why) {
  shard_.FailRequests(why);
  if (guest() != nullptr) guest()->FailRequests(why);
}

absl::Status SingleShard::MoveSlots(const SlotSet& slots, const NodeId& to) {
  return Move([&](MoveCommands& moves) { return moves.MoveSlots(slots, to); });
}

absl::Status SingleShard::CancelMove() {
  return Move([](MoveCommands& moves) { return moves.CancelMove(); });
}

absl::StatusOr<SlotSet> SingleShard::TakeBackSlots() {
  return Move([](MoveCommands& moves) { return moves.TakeBackSlots(); });
}

Service::Status SingleShard::status() const {
  Service::Status status = shard_.status();
  if (keeper_) keeper_->AddTo(status);
  status.ready = status.ready && (!joining_ || joining_->placed());
  return status;
}

void SingleShard::AddTo(ServiceReport& report) const {
  AddShardsOfNodes(*node_, shard_.status(), report);
  report.damaged_folders = machine_->DamagedFolders();
  if (keeper_) keeper_->AddTo(report);
}

}  // namespace clusterkit
