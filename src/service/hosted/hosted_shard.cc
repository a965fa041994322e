#include "service/hosted/hosted_shard.h"

#include <bit>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace clusterkit {
namespace {

// The notices of a replica name its shard.
ServiceOptions OptionsFor(ServiceContext& process, const ShardId& shard) {
  ServiceOptions options = process.options();
  options.on_notice = [&process, name = shard.ToHex().substr(0, 8)](const absl::Status& notice) {
    process.Say(absl::Status(notice.code(), absl::StrCat("shard ", name, ": ", notice.message())));
  };
  return options;
}

}  // namespace

HostedShard::HostedShard(ServiceContext& process, SharedLinks& links, JointBatches& batches,
                         const ShardId& shard, std::shared_ptr<StateMachine> machine,
                         std::shared_ptr<const ClusterView> view, std::function<void()> on_report)
    : node_(process.node()),
      placement_(process.options().placement),
      shard_(shard),
      id_(record::ReplicaAt(view->self().id, shard)),
      on_report_(std::move(on_report)),
      view_(std::move(view)),
      machine_(std::move(machine)),
      port_(links, shard, [this](LinkId link, uint64_t round) { replica_.OnPong(link, round); }),
      context_(OptionsFor(process, shard), PortsFor(process, batches)),
      replica_(context_, machine_.get(), batches, port_) {
  context_.JoinProcess(process);
  context_.LimitSnapshots(placement_.bytes_per_second / record::kMostMoves);
  report_.shard = shard;
  UpdateAssignment();
}

Service::Ports HostedShard::PortsFor(ServiceContext& process, JointBatches& batches) {
  Service::Ports ports = process.ports();
  ports.transport = &port_;
  ports.seed = process.Draw();
  if (!ports.run_aside) return ports;
  ports.run_aside = [this, &batches](auto work, auto then) {
    batches.AwaitDisk({machine_, std::move(work), std::move(then)});
  };
  return ports;
}

absl::Status HostedShard::Start() { return replica_.Start(&node_, this); }

void HostedShard::OnView(std::shared_ptr<const ClusterView> view) {
  view_ = std::move(view);
  view_changed_ = true;
  Advance();
}

void HostedShard::Measure() {
  // The size keeps four significant bits, so that few writes are news for the controller.
  const uint64_t bytes = machine_->Bytes();
  const auto dropped = static_cast<int>(std::bit_width(bytes >> 4));
  report_.bytes = bytes >> dropped << dropped;
  meter_.Measure(replica_.traffic(), assignment()->self.role == Role::kPrimary, context_.Now());
  report_.load = meter_.load();
  PlanSplit();
}

void HostedShard::AddTrafficTo(ServiceReport::Shard& shard) const {
  shard.requests = replica_.traffic().requests;
  shard.waited = absl::Seconds(replica_.traffic().seconds);
  shard.requests_per_second = meter_.per_second();
  shard.mean_latency = meter_.mean_latency();
}

SlotSet HostedShard::AbsentSlots() {
  if (!report_.synced) return {};
  const SlotLedger& ledger = replica_.copy().ledger();
  SlotSet absent = ledger.away();
  if (!row().parent.IsZero()) {
    absent = SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}});
    absent.Remove(ledger.taken());
  }
  for (const SlotId slot : ledger.handed_off()) absent.Remove(slot);  // Its data is still here.
  return absent;
}

void HostedShard::PlanSplit() {
  const std::shared_ptr<const ShardAssignment> assigned = assignment();  // Keeps the row alive.
  for (const record::Export& entry : row().exports) {
    // What is refused now is tried again.
    replica_.Move([&](MoveCommands& moves) { return moves.MoveRest(entry.slots, entry.to); })
        .IgnoreError();
  }
  if (!row().exports.empty()) return;
  // A recovery that gives up the target ends the split in the metadata, but not in the log.
  const auto cancel = [](MoveCommands& moves) {
    return moves.has_plan() ? moves.CancelMove() : absl::CancelledError();
  };
  replica_.Move(cancel).IgnoreError();
}

void HostedShard::FinishImport(const SlotSet& slots) {
  if (report_.taken == nullptr || *report_.taken != slots)
    report_.taken = std::make_shared<const SlotSet>(slots);
  Advance();
}

void HostedShard::Advance() {
  const std::shared_ptr<const ShardAssignment> before = assignment();
  Decide(context_.Now());
  if (assignment() != before) replica_.OnAssignment();
  if (report_ == told_) return;
  told_ = report_;
  on_report_();
}

void HostedShard::ReportReplication(const ReplicationStatus& status) {
  status_ = status;
  Advance();
}

void HostedShard::StepDown(const std::optional<std::vector<NodeId>>& successors) {
  if (!successors || leads()) {
    // A successor may be elected without this replica's knowledge, so its term is over.
    if (successors && !successors_) sets_.OnNewRole();
    successors_ = successors;
  }
  Advance();
}

// The tick's report of replication follows, and carries the result to the controller.
std::optional<health::ProgressWatch::Obstacle> HostedShard::ReportWork(
    const health::ProgressWatch::Work& work) {
  const Instant now = context_.Now();
  const auto lease = hosting().leases.find(shard_);
  const bool began = lease != hosting().leases.end() && lease->second.began;
  // No wait for a predecessor brings a lease to a node that does not reach the voters.
  const bool due = began || !record::LinksToMajority(*view_);
  silent_ = work.silent;
  return progress_.Judge(work,
                         {sets_.elected() ? term_ : Epoch(), now < assignment_->safe_until(), due,
                          sets_.proposed().has_value()},
                         now);
}

std::vector<ShardControl::Contact> HostedShard::AskBus() const {
  std::vector<Contact> contacts;
  for (const NodeStatus& node : node_.Status().nodes)
    contacts.push_back(
        {record::ReplicaAt(node.view.id, shard_), node.pong_age, node.failure_reports});
  return contacts;
}

}  // namespace clusterkit
