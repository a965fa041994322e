// ReadPolicy decides whether a process confirms its reads, or reads by lease.

#ifndef CLUSTERKIT_SRC_SERVICE_REQUESTS_READ_POLICY_H_
#define CLUSTERKIT_SRC_SERVICE_REQUESTS_READ_POLICY_H_

#include "clusterkit/service/service.h"
#include "service/context.h"

namespace clusterkit {

// No answer depends on this choice: a leader goes by ClusterView::reads_until(), which the node
// keeps in step with what the voters have promised.
class ReadPolicy {
 public:
  explicit ReadPolicy(ServiceContext& context)
      : context_(context) {}  // `context` must outlive this object.

  // Sets Options::confirms_reads. REQUIRES: the host has started.
  void Tick();

 private:
  ServiceContext& context_;
  Instant by_lease_until_ = Instant::InfinitePast();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REQUESTS_READ_POLICY_H_
