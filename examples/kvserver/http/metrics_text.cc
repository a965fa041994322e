// /metrics.

#include <string>

#include "clusterkit/http/endpoint.h"
#include "kvserver/http/status_text.h"

namespace kv {

std::string MetricsText(const ServerFigures& server, int64_t time_ms,
                        const clusterkit::Metrics* cluster) {
  using Type = clusterkit::NamedMetric::Type;
  clusterkit::http::MetricsPage page;
  page.Single("kvserver_uptime_seconds", "Age of the process.", Type::kGauge,
              static_cast<double>(time_ms - server.started_ms) / 1000);
  page.Single("kvserver_clients", "Connected clients.", Type::kGauge,
              static_cast<double>(server.clients.value_or(0)));
  page.Single("kvserver_keys", "Keys.", Type::kGauge, static_cast<double>(server.keys.value_or(0)));
  page.Single("kvserver_commands_total", "Commands executed.", Type::kCounter,
              static_cast<double>(server.commands.value_or(0)));
  if (server.certificate_expires_ms.has_value()) {
    page.Single("kvserver_tls_certificate_left_seconds",
                "Until the first of the certificates in use expires.", Type::kGauge,
                static_cast<double>(*server.certificate_expires_ms - time_ms) / 1000);
  }
  if (cluster != nullptr) page.Add(*cluster);
  return page.Take();
}

}  // namespace kv
