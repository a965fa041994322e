#include "server_core/server_core.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "clusterkit/service/report.h"
#include "node/bootstrap/seeds.h"
#include "server_core/settings.h"
#include "service/context.h"

namespace clusterkit {
namespace {

// What SIGTERM has to be given, at most, before the process ends.
constexpr absl::Duration kFarewell = absl::Seconds(5);
// The same while a new copy is filled from this node. Kubernetes allows 30 s by default.
constexpr absl::Duration kFarewellOfLastCopy = absl::Seconds(25);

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

ServerCore::ServerCore(const ServerOptions& options, const ServerData& data, Ports ports)
    : options_(options),
      ports_(std::move(ports)),
      group_(data.group),
      durable_(data.machines != nullptr && data.machines->Durable()) {
  if (!group_) service_.emplace(options.service, *data.machines, ports_.service);
}

absl::Status ServerCore::StartService(Service::Seeds seeds,
                                      absl::FunctionRef<uint16_t()> copies_port) {
  CLUSTERKIT_RETURN_IF_ERROR(
      service_->Start(node_, {options_.listen_host.value_or(options_.host), options_.copies_port}));
  CLUSTERKIT_RETURN_IF_ERROR(service_->Join(std::move(seeds)));
  Options announced = node_->options();
  announced.details.metadata[Service::kCopiesPort] = absl::StrCat(copies_port());
  return node_->Reconfigure(announced);
}

absl::Status ServerCore::JoinGroup(Service::Seeds seeds) {
  Ownership ownership = group_.value_or(Ownership());
  ownership.seeds = std::move(seeds.buses);
  ownership.expect = seeds.expect;
  ownership.bootstrap = seeds.bootstrap;
  ownership.look_up = std::move(seeds.look_up);
  ownership.weight = options_.service.placement.weight;
  return node_->JoinGroup(std::move(ownership));
}

absl::Status ServerCore::Start(Node* node, Service::Seeds seeds,
                               absl::FunctionRef<uint16_t()> copies_port) {
  node_ = node;
  const bool manual =
      !(group_ && group_->arbiter != nullptr) &&
      !SeedOptions{.buses = seeds.buses, .bootstrap = seeds.bootstrap, .durable = durable_}
           .IsAutomatic(options_.host);
  CLUSTERKIT_RETURN_IF_ERROR(group_ ? JoinGroup(std::move(seeds))
                                    : StartService(std::move(seeds), copies_port));
  if (options_.serve_clients)
    clients_.emplace(options_, ports_.clients, service(), node, ports_.service.now,
                     ports_.service.post);
  operations_.emplace(options_, *node, service(), group_ ? &*group_ : nullptr, ports_.service,
                      *ports_.clients);
  operations_->set_manual_bootstrap(manual);
  return absl::OkStatus();
}

// A node whose state machine has failed is of no more use. A supervisor may start it anew.
absl::Status ServerCore::Tick() {
  if (service_) service_->Tick();
  if (clients_) clients_->gateway().Tick();
  certificates_.Tick(operations_->Time(), ports_.service.now());
  if (!service_) return absl::OkStatus();
  const Service::Status status = service_->status();
  operations_->Tick(status.ready);
  const absl::Status& health = status.health;
  if (health.ok()) return health;
  ports_.exit();
  return std::exchange(failed_, true) ? absl::OkStatus() : health;
}

void ServerCore::ReportBusy(absl::Duration held) {
  if (node_ == nullptr || held > ServiceContext::LongestCall(node_->options())) return;
  node_->ReportBusy(held);
  if (clients_) clients_->gateway().ReportBusy();
}

// The second signal does not wait for a successor.
void ServerCore::Stop() {
  const GrantHandlers& grants = group_ ? group_->grants : options_.service.grants;
  const bool drains = group_ || grants.revoked;  // A member also waits for its guards.
  const absl::Duration at_most =
      (service_ && FillsFromLastCopy(service_->shards(), *node_->view()) ? kFarewellOfLastCopy
                                                                         : kFarewell) +
      (drains ? grants.release_timeout : absl::ZeroDuration());
  const bool again = std::exchange(stopping_, true);
  if (!group_) {
    if (again || !node_->Stop(at_most).ok()) ports_.exit();
    return;
  }
  // Even a member that cannot wait tells its host of the slots that it loses.
  const bool leaves = !again && node_->view()->record() != nullptr;
  // Beside a dead voter, a vote passes on only after an election and the end of that voter's lease.
  // Voters that stop together leave one by one, and each waits for the lease of the one before.
  const Options& node = node_->options();
  const int voters = std::min(node.max_voters, static_cast<int>(node_->view()->voters().size()));
  const absl::Duration to_leave = at_most + std::max(2, voters) * node.node_timeout;
  if (!(leaves ? node_->Leave(to_leave) : node_->Stop(absl::ZeroDuration())).ok() || again)
    ports_.exit();
}

bool ServerCore::Misleads(const Event& event) const {
  const bool of_role = std::holds_alternative<SlotsRebound>(event) ||
                       std::holds_alternative<RoleChanged>(event) ||
                       std::holds_alternative<ConfigEpochChanged>(event);
  return of_role && service_;
}

void ServerCore::OnEvent(const Event& event, Instant now) {
  if (operations_) operations_->OnEvent(event);
  if (service_) service_->OnEvent(event, now);
  halted_ = halted_ || std::holds_alternative<Halted>(event);
  // After HandOver, and after a Leave that was refused, the node is a member as before.
  const auto* departed = std::get_if<Departed>(&event);
  const bool gone =
      departed != nullptr && (departed->kind == Departure::kStop ||
                              (departed->kind == Departure::kLeave && departed->status.ok()));
  if (halted_ || gone) return ports_.exit();
  if (!group_ || !stopping_ || departed == nullptr || absl::IsCancelled(departed->status)) return;
  options_.service.on_notice(absl::UnavailableError(
      absl::StrCat("this member stops without having left: ", departed->status.message())));
  if (!node_->Stop(absl::ZeroDuration()).ok()) ports_.exit();
}

}  // namespace clusterkit
