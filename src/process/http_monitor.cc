#include "process/http_monitor.h"

#include <unistd.h>

#include <chrono>
#include <future>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "adapters/os/random_seed.h"
#include "admin/overview/overview_json.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "clusterkit/http/endpoint.h"
#include "clusterkit/random.h"
#include "process/status_metrics.h"

namespace clusterkit {
namespace {

constexpr std::chrono::seconds kPatienceWithLoop{2};

class HttpMonitorImpl final : public HttpMonitor {
 public:
  explicit HttpMonitorImpl(Parts parts) : parts_(parts) {}

  absl::Status Listen(const ServerOptions& options) {
    CLUSTERKIT_ASSIGN_OR_RETURN(const uint64_t seed, os::RandomSeed());
    Rng rng(seed);
    process_.run_id = NodeId::Random(rng).ToHex();
    process_.pid = getpid();
    process_.port = options.port;
    process_.started_ms = absl::ToUnixMillis(absl::Now());
    http::Site site;
    site.run_id = process_.run_id;
    site.hostname = parts_.node.options().details.hostname;
    site.events = &events_;
    site.report = [this] { return StatusReport(); };
    site.metrics = [this, own = options.metrics] { return MetricsText(own); };
    site.health = [this] { return Probe(/*readiness=*/false); };
    site.readiness = [this] { return Probe(/*readiness=*/true); };
    const auto listen_at = [&](const std::string& host) {
      return http::Endpoint::Start(host, options.http_port, options.host, site);
    };
    // As at the other ports, an empty host stands for both families, or for IPv4 where it is alone.
    const bool everywhere = options.listen_host == "";
    auto started = listen_at(everywhere ? "::" : options.listen_host.value_or(options.host));
    if (everywhere && !started.ok()) started = listen_at("0.0.0.0");
    CLUSTERKIT_ASSIGN_OR_RETURN(endpoint_, std::move(started));
    return absl::OkStatus();
  }

  void OnEvent(const StampedEvent& event) override {
    events_.Add(event, absl::ToUnixMillis(absl::Now()));
  }
  void OnEvent(const RecordEvent& event) override {
    events_.Add(event, absl::ToUnixMillis(absl::Now()));
  }

 private:
  // The loop only copies. Texts are made on the threads of the endpoint.
  struct Copies {
    http::Report::Cluster cluster;
    ServiceReport report;
    admin::Overview overview;
  };

  // Empty: the loop has not answered in time.
  template <typename Ask>
  std::optional<std::invoke_result_t<Ask>> OnLoop(Ask ask) {
    const auto answer = std::make_shared<std::promise<std::invoke_result_t<Ask>>>();
    auto future = answer->get_future();
    parts_.loop.Post([answer, ask] { answer->set_value(ask()); });
    if (future.wait_for(kPatienceWithLoop) != std::future_status::ready) return std::nullopt;
    return future.get();
  }

  std::optional<Copies> Copy() {
    return OnLoop([this] {
      const Node& node = parts_.node;
      Copies copies{{node.Status(), node.Measure(), node.view()}, parts_.operations.Report(), {}};
      copies.overview = parts_.operations.Look(copies.report);
      return copies;
    });
  }

  std::optional<http::Report> StatusReport() {
    std::optional<Copies> copies = Copy();
    if (!copies) return std::nullopt;
    return http::Report{process_, absl::ToUnixMillis(absl::Now()), std::move(copies->cluster),
                        admin::OverviewJson(copies->overview, admin::Assess(copies->overview))};
  }

  std::optional<std::string> MetricsText(const std::function<std::string()>& own) {
    const std::optional<Copies> copies = Copy();
    if (!copies) return std::nullopt;
    std::string text = MetricsOf(copies->cluster.metrics, copies->report, copies->overview);
    if (!own) return text;
    const absl::StatusOr<std::string> added =
        Guarded([&]() -> absl::StatusOr<std::string> { return own(); });
    text += added.value_or("# ServerOptions::metrics has thrown an exception.");
    if (!text.ends_with('\n')) text += '\n';
    return text;
  }

  absl::Status Probe(bool readiness) {
    const std::optional<admin::Overview::Own> own = OnLoop([this] {
      const admin::Overview overview = parts_.operations.Look();
      const admin::Overview::Node* self = admin::Roster(overview).Find(overview.self());
      return self != nullptr ? self->own() : admin::Overview::Own();
    });
    if (!own) return absl::UnavailableError("the node's thread does not answer");
    if (!own->failure().empty()) return absl::UnavailableError(admin::Printable(own->failure()));
    if (!readiness || own->ready()) return absl::OkStatus();
    if (own->other_cluster().elder()) {
      return absl::UnavailableError(
          "not ready: the seeds also lead to an elder cluster; clusterkit-ctl ADDRESS status tells "
          "what to do");
    }
    return absl::UnavailableError("not ready: clusterkit-ctl ADDRESS status tells why");
  }

  const Parts parts_;
  http::Report::Process process_;
  http::EventRing events_;
  std::unique_ptr<http::Endpoint> endpoint_;  // The last, because it uses the others.
};

}  // namespace

absl::StatusOr<std::unique_ptr<HttpMonitor>> HttpMonitor::Start(const ServerOptions& options,
                                                                Parts parts) {
  auto monitor = std::make_unique<HttpMonitorImpl>(parts);
  CLUSTERKIT_RETURN_IF_ERROR(monitor->Listen(options));
  return monitor;
}

}  // namespace clusterkit
