// Where clients find the copies of each slot.

#ifndef CLUSTERKIT_SRC_SERVICE_REQUESTS_SLOT_TABLE_H_
#define CLUSTERKIT_SRC_SERVICE_REQUESTS_SLOT_TABLE_H_

#include "clusterkit/client_protocol.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/service/service.h"

namespace clusterkit {

// `service` is null in a group.
client::Table SlotTableOf(const Service* service, const ClusterView& view);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REQUESTS_SLOT_TABLE_H_
