// The parts of a ServiceReport.

#ifndef CLUSTERKIT_SERVICE_REPORTING_H_
#define CLUSTERKIT_SERVICE_REPORTING_H_

#include "clusterkit/service/report.h"
#include "clusterkit/service/service.h"

namespace clusterkit {

// Adds what only a primary knows, if `own` is the status of one.
void AddLead(const Service::Status& own, ServiceReport::Shard& shard);
// Adds the shards of a cluster with one in each process. `own` is that of the copy at `node`.
void AddShardsOfNodes(const Node& node, const Service::Status& own, ServiceReport& report);
bool IsLeaving(const ClusterView& view);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_REPORTING_H_
