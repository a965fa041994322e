// The cluster as this node sees it, for operators.

#ifndef CLUSTERKIT_PROCESS_CORE_STATUS_H_
#define CLUSTERKIT_PROCESS_CORE_STATUS_H_

#include <string>

#include "admin/overview/overview.h"
#include "clusterkit/node.h"
#include "clusterkit/server/options.h"
#include "clusterkit/service/report.h"

namespace clusterkit {

// How the last departure that an operator has asked for goes.
struct DepartureState {
  bool leaving = false;
  std::string error;
};

// `behind`: see Readiness.
admin::Overview OverviewOf(Node& node, const Service::Status& status, const ServiceReport& report,
                           const ServerOptions& options, const DepartureState& departure,
                           absl::Time time, bool behind = false);

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_CORE_STATUS_H_
