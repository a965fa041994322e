// The text of /metrics.

#ifndef CLUSTERKIT_PROCESS_STATUS_METRICS_H_
#define CLUSTERKIT_PROCESS_STATUS_METRICS_H_

#include <string>

#include "admin/overview/overview.h"
#include "clusterkit/metrics.h"
#include "clusterkit/service/report.h"

namespace clusterkit {

// The metrics of the node, and those of its service or group.
std::string MetricsOf(const Metrics& node, const ServiceReport& report,
                      const admin::Overview& overview);

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_STATUS_METRICS_H_
