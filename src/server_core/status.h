// The cluster as this node sees it, for operators.

#ifndef CLUSTERKIT_SRC_SERVER_CORE_STATUS_H_
#define CLUSTERKIT_SRC_SERVER_CORE_STATUS_H_

#include <string>

#include "clusterkit/server/server.h"
#include "clusterkit/service/report.h"
#include "ops/overview.h"

namespace clusterkit {

// How the last departure that an operator has asked for goes.
struct DepartureState {
  bool leaving = false;
  std::string error;
};

// `behind`: see Readiness.
ops::Overview OverviewOf(Node& node, const Service::Status& status, const ServiceReport& report,
                         const ServerOptions& options, const DepartureState& departure,
                         absl::Time time, bool behind = false);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVER_CORE_STATUS_H_
