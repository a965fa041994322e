// The text of /metrics.

#ifndef CLUSTERKIT_SRC_SERVER_STATUS_METRICS_H_
#define CLUSTERKIT_SRC_SERVER_STATUS_METRICS_H_

#include <string>

#include "clusterkit/metrics.h"
#include "clusterkit/service/report.h"
#include "ops/overview.h"

namespace clusterkit {

// The metrics of the node, and those of its service or group.
std::string MetricsOf(const Metrics& node, const ServiceReport& report,
                      const ops::Overview& overview);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVER_STATUS_METRICS_H_
