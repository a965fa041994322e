#include "service/hosted/hosted_shard.h"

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
                         const std::shared_ptr<const ClusterView>& view,
                         std::function<void()> on_report)
    : node_(process.node()),
      on_report_(std::move(on_report)),
      machine_(std::move(machine)),
      port_(links, shard),
      replica_(node_.options(), process.options().placement, process.process().lags, shard, view),
      context_(OptionsFor(process, shard), PortsFor(process, batches)),
      service_(context_, machine_.get(), &batches) {
  context_.JoinProcess(process);
  context_.LimitSnapshots(process.options().placement.bytes_per_second / record::kMostMoves);
}

Service::Ports HostedShard::PortsFor(ServiceContext& process, JointBatches& batches) {
  Service::Ports ports = process.ports();
  ports.transport = &port_;
  ports.seed = process.Draw();
  if (!ports.run_aside) return ports;
  // The replica may be closed while its state machine syncs.
  ports.run_aside = [this, &batches](auto work, auto then) {
    batches.AwaitDisk(
        [machine = machine_, work = std::move(work)]() mutable { std::exchange(work, nullptr)(); },
        [machine = machine_, then = std::move(then)]() mutable { then(); });
  };
  return ports;
}

absl::Status HostedShard::Start() { return service_.Start(&node_, this, Endpoint()); }

void HostedShard::OnView(std::shared_ptr<const ClusterView> view) {
  replica_.OnView(std::move(view));
  Advance();
}

void HostedShard::Measure() {
  replica_.OnSize(machine_->Bytes());
  meter_.Measure(service_.traffic(), assignment()->self.role == Role::kPrimary, context_.Now());
  replica_.OnLoad(meter_.load());
  PlanSplit();
}

void HostedShard::AddTrafficTo(ServiceReport::Shard& shard) const {
  shard.requests = service_.traffic().requests;
  shard.waited = absl::Seconds(service_.traffic().seconds);
  shard.requests_per_second = meter_.per_second();
  shard.mean_latency = meter_.mean_latency();
}

void HostedShard::PlanSplit() {
  const std::shared_ptr<const ShardAssignment> assigned = assignment();  // Keeps the row alive.
  for (const record::Export& entry : replica_.row().exports) {
    // What is refused now is tried again.
    service_.Move([&](MoveCommands& moves) { return moves.MoveRest(entry.slots, entry.to); })
        .IgnoreError();
  }
  if (!replica_.row().exports.empty()) return;
  // A recovery that gives up the target ends the split in the metadata, but not in the log.
  const auto cancel = [](MoveCommands& moves) {
    return moves.has_plan() ? moves.CancelMove() : absl::CancelledError();
  };
  service_.Move(cancel).IgnoreError();
}

void HostedShard::FinishImport(const SlotSet& slots) {
  replica_.OnTaken(slots);
  Advance();
}

void HostedShard::Advance() {
  const std::shared_ptr<const ShardAssignment> before = assignment();
  replica_.Advance(context_.Now());
  if (assignment() != before) service_.OnAssignment();
  if (replica_.report() == told_) return;
  told_ = replica_.report();
  on_report_();
}

void HostedShard::ReportReplication(const ReplicationStatus& status) {
  replica_.OnReplication(status);
  Advance();
}

void HostedShard::StepDown(const std::optional<std::vector<NodeId>>& successors) {
  replica_.OnStepDown(successors);
  Advance();
}

ShardControl::BusReport HostedShard::AskBus() const {
  BusReport bus;
  for (const NodeStatus& node : node_.Status().nodes) {
    // The controller knows whether a replica may lead.
    bus.contacts.push_back({record::ReplicaAt(node.view.id, report().shard), /*synced=*/true,
                            node.pong_age, node.failure_reports});
  }
  return bus;
}

}  // namespace clusterkit
