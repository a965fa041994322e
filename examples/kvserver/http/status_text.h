#ifndef KVSERVER_HTTP_STATUS_TEXT_H_
#define KVSERVER_HTTP_STATUS_TEXT_H_

#include <cstdint>
#include <optional>
#include <string>

#include "clusterkit/http/endpoint.h"

namespace kv {

// What the data thread publishes of itself.
struct ServerFigures : clusterkit::http::Report::Process {
  std::optional<int64_t> certificate_expires_ms;  // Wall clock. Empty without TLS.
};

// /metrics. `cluster` is null without cluster support.
std::string MetricsText(const ServerFigures& server, int64_t time_ms,
                        const clusterkit::Metrics* cluster);

}  // namespace kv

#endif  // KVSERVER_HTTP_STATUS_TEXT_H_
