#include "process/core/process_core.h"

#include <utility>
#include <variant>

#include "base/status_macros.h"

namespace clusterkit {

ProcessCore::ProcessCore(const ServerOptions& options, ProcessJob& job, Ports ports)
    : options_(options), job_(job), ports_(std::move(ports)) {}

absl::Status ProcessCore::Start(Node& node, Service::Seeds seeds) {
  node_ = &node;
  const bool manual = job_.NeedsBootstrapOrder(seeds);
  CLUSTERKIT_RETURN_IF_ERROR(job_.Start(node, std::move(seeds)));
  if (options_.serve_clients)
    clients_.emplace(options_, ports_.clients, job_.data(), node_, ports_.now, ports_.post);
  operations_.emplace(options_, node, job_, ports_.now, *ports_.clients);
  operations_->set_manual_bootstrap(manual);
  return absl::OkStatus();
}

absl::Status ProcessCore::Tick() {
  job_.Tick();
  if (clients_) clients_->gateway().Tick();
  certificates_.Tick(job_.time(), ports_.now());
  absl::Status health = job_.CheckHealth();
  if (health.ok()) return health;
  ports_.exit();
  return std::exchange(failed_, true) ? absl::OkStatus() : health;
}

void ProcessCore::ReportBusy(absl::Duration held) {
  if (node_ == nullptr || held > job_.data()->LongestCall()) return;
  node_->ReportBusy(held);
  if (clients_) clients_->gateway().ReportBusy();
}

void ProcessCore::Stop() {
  if (job_.Stop() == ProcessJob::Next::kExit) ports_.exit();
}

bool ProcessCore::Misleads(const Event& event) const {
  const bool of_role = std::holds_alternative<SlotsRebound>(event) ||
                       std::holds_alternative<RoleChanged>(event) ||
                       std::holds_alternative<ConfigEpochChanged>(event);
  return of_role && job_.data() != nullptr;
}

void ProcessCore::OnEvent(const Event& event, Instant now) {
  if (operations_) operations_->OnEvent(event);
  const ProcessJob::Next next = job_.OnEvent(event, now);
  halted_ = halted_ || std::holds_alternative<Halted>(event);
  if (halted_ || IsLastEvent(event) || next == ProcessJob::Next::kExit) ports_.exit();
}

}  // namespace clusterkit
