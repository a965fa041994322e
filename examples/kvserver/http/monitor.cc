#include "kvserver/http/monitor.h"

#include <unistd.h>

#include <chrono>
#include <mutex>
#include <utility>

#include "absl/time/clock.h"
#include "kvserver/cluster/cluster_host.h"
#include "kvserver/server/server.h"

namespace kv {
namespace {

constexpr std::chrono::milliseconds kPatience{2000};

}  // namespace

// What the data thread says of itself.
class Monitor::Figures {
 public:
  void Publish(Server& server) {
    const std::lock_guard lock(mutex_);
    figures_.run_id = server.run_id();
    figures_.pid = getpid();
    figures_.port = server.config().main_port();
    figures_.started_ms = server.started_ms();
    figures_.clients = server.client_count();
    figures_.keys = server.keyspace().size();
    figures_.commands = server.stats().commands;
    figures_.commands_per_second = server.stats().commands_per_second;
    const absl::Time expires = server.security().expires();
    if (expires != absl::InfiniteFuture()) {
      figures_.certificate_expires_ms = absl::ToUnixMillis(expires);
    }
  }
  ServerFigures Get() const {
    const std::lock_guard lock(mutex_);
    return figures_;
  }

 private:
  mutable std::mutex mutex_;
  ServerFigures figures_;
};

Monitor::Monitor(Server& server, ClusterHost* cluster)
    : cluster_(cluster), figures_(std::make_shared<Figures>()) {
  figures_->Publish(server);
  server.AddCron([figures = figures_, &server] { figures->Publish(server); });
}

absl::StatusOr<std::unique_ptr<Monitor>> Monitor::Start(Server& server, ClusterHost* cluster) {
  std::unique_ptr<Monitor> monitor(new Monitor(server, cluster));
  const absl::Status listening = monitor->Listen(server.config());
  if (!listening.ok()) return listening;
  return monitor;
}

absl::Status Monitor::Listen(const Config& config) {
  clusterkit::http::Site site;
  site.run_id = figures_->Get().run_id;
  site.report = [this] { return Report(); };
  site.metrics = [this] { return Metrics(); };
  if (cluster_ != nullptr) site.events = &cluster_->events();
  auto endpoint =
      clusterkit::http::Endpoint::Start(config.metrics_bind, static_cast<int>(config.metrics_port),
                                        config.cluster_announce_hostname, site);
  if (absl::IsUnimplemented(endpoint.status())) {
    return absl::UnimplementedError("metrics-port cannot be used: " +
                                    std::string(endpoint.status().message()));
  }
  if (!endpoint.ok()) return endpoint.status();
  endpoint_ = *std::move(endpoint);
  return absl::OkStatus();
}

std::optional<clusterkit::http::Report> Monitor::Report() const {
  clusterkit::http::Report report;
  report.server = figures_->Get();
  report.time_ms = absl::ToUnixMillis(absl::Now());
  if (cluster_ == nullptr) return report;
  std::optional<ClusterReport> cluster = cluster_->TakeReport(kPatience);
  if (!cluster.has_value()) return std::nullopt;
  report.cluster = {std::move(cluster->status), cluster->metrics, std::move(cluster->view)};
  return report;
}

std::optional<std::string> Monitor::Metrics() const {
  const std::optional<clusterkit::http::Report> report = Report();
  if (!report.has_value()) return std::nullopt;
  return MetricsText(figures_->Get(), report->time_ms,
                     report->cluster.has_value() ? &report->cluster->metrics : nullptr);
}

}  // namespace kv
