#include "process/core/group_job.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "node/runtime/seeds.h"
#include "process/core/group_status.h"

namespace clusterkit {

bool GroupJob::NeedsBootstrapOrder(const Service::Seeds& seeds) const {
  const SeedOptions options{.buses = seeds.buses, .bootstrap = seeds.bootstrap, .durable = false};
  return ownership_.arbiter == nullptr && !options.IsAutomatic(options_.host);
}

absl::Status GroupJob::Start(Node& node, Service::Seeds seeds) {
  node_ = &node;
  Ownership ownership = ownership_;
  ownership.seeds = std::move(seeds.buses);
  ownership.expect = seeds.expect;
  ownership.bootstrap = seeds.bootstrap;
  ownership.look_up = std::move(seeds.look_up);
  ownership.weight = options_.service.placement.weight;
  return node.JoinGroup(std::move(ownership));
}

ProcessJob::Next GroupJob::Stop() {
  const bool again = std::exchange(stopping_, true);
  // Even a member that cannot wait tells its program of the slots that it loses.
  const bool leaves = !again && node_->view()->record() != nullptr;
  // Beside a dead voter, a vote passes on only after an election and the end of that voter's lease.
  // Voters that stop together leave one by one, and each waits for the lease of the one before.
  const Options& node = node_->options();
  const int voters = std::min(node.max_voters, static_cast<int>(node_->view()->voters().size()));
  const absl::Duration at_most =
      kShutdownGrace + ownership_.grants.release_timeout + std::max(2, voters) * node.node_timeout;
  const absl::Status begun = leaves ? node_->Leave(at_most) : node_->Stop(absl::ZeroDuration());
  return begun.ok() && !again ? Next::kGoOn : Next::kExit;
}

// A member that was told to stop does so even if it could not leave.
ProcessJob::Next GroupJob::OnEvent(const Event& event, Instant /*now*/) {
  const auto* departed = std::get_if<Departed>(&event);
  if (!stopping_ || departed == nullptr || IsLastEvent(event) ||
      absl::IsCancelled(departed->status))
    return Next::kGoOn;
  options_.service.on_notice(absl::UnavailableError(
      absl::StrCat("this member stops without having left: ", departed->status.message())));
  return node_->Stop(absl::ZeroDuration()).ok() ? Next::kGoOn : Next::kExit;
}

Service::Status GroupJob::status() const {
  return StatusOfGroup(*node_, ownership_, clocks_.now());
}

ServiceReport GroupJob::Report() const { return ReportOfGroup(*node_); }

}  // namespace clusterkit
