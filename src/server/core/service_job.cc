#include "server/core/service_job.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "node/runtime/seeds.h"
#include "service/context.h"

namespace clusterkit {
namespace {

// The grace of a shutdown while a new copy is filled from this node. Kubernetes allows 30 s by
// default.
constexpr absl::Duration kGraceOfLastCopy = absl::Seconds(25);

bool FillsFromLastCopy(const std::vector<placement::Shard>& shards, const ClusterView& view) {
  using State = placement::Copy::State;
  return std::ranges::any_of(shards, [&](const placement::Shard& shard) {
    const auto has_other = [&](State state) {
      return std::ranges::any_of(shard.copies, [&](const placement::Copy& copy) {
        const NodeView* node = view.Find(copy.node);
        return copy.state == state && copy.node != shard.primary && node != nullptr &&
               node->health == Health::kOnline;
      });
    };
    return shard.primary == view.self().id && has_other(State::kFilling) &&
           !has_other(State::kInSync);
  });
}

}  // namespace

ServiceJob::ServiceJob(const ServerOptions& options, StateMachines& machines,
                       const Service::Ports& ports, std::function<uint16_t()> replication_port)
    : options_(options),
      now_(ports.now),
      replication_port_(std::move(replication_port)),
      durable_(machines.Durable()),
      service_(options.service, machines, ports) {}

bool ServiceJob::NeedsBootstrapOrder(const Service::Seeds& seeds) const {
  const SeedOptions options{
      .buses = seeds.buses, .bootstrap = seeds.bootstrap, .durable = durable_};
  return !options.IsAutomatic(options_.host);
}

absl::Status ServiceJob::Start(Node& node, Service::Seeds seeds) {
  node_ = &node;
  CLUSTERKIT_RETURN_IF_ERROR(
      service_.Start(node_, {options_.listen_host.value_or(options_.host), options_.copies_port}));
  CLUSTERKIT_RETURN_IF_ERROR(service_.Join(std::move(seeds)));
  Options announced = node.options();
  announced.details.metadata[Service::kCopiesPort] = absl::StrCat(replication_port_());
  return node.Reconfigure(announced);
}

ProcessJob::Next ServiceJob::OnEvent(const Event& event, Instant now) {
  service_.OnEvent(event, now);
  return Next::kGoOn;
}

ProcessJob::Next ServiceJob::Stop() {
  const GrantHandlers& grants = options_.service.grants;
  const absl::Duration at_most =
      (FillsFromLastCopy(service_.shards(), *node_->view()) ? kGraceOfLastCopy : kShutdownGrace) +
      (grants.revoked ? grants.release_timeout : absl::ZeroDuration());
  const bool again = std::exchange(stopping_, true);
  return !again && node_->Stop(at_most).ok() ? Next::kGoOn : Next::kExit;
}

// A node whose state machine has failed is of no more use. A supervisor may start it anew.
absl::Status ServiceJob::CheckHealth() {
  const Service::Status status = service_.status();
  readiness_.Tick(service_, *node_, status.ready, now_());
  return status.health;
}

bool ServiceJob::IsBehind(const ServiceReport& report) const {
  return readiness_.IsBehind(report, node_->view()->self().id, now_());
}

absl::Duration ServiceJob::LongestCall() const {
  return ServiceContext::LongestCall(node_->options());
}

}  // namespace clusterkit
