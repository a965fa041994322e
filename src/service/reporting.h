// The parts of a ServiceReport.

#ifndef CLUSTERKIT_SERVICE_REPORTING_H_
#define CLUSTERKIT_SERVICE_REPORTING_H_

#include "clusterkit/service/report.h"
#include "service/leader.h"
#include "service/service_host.h"

namespace clusterkit {

// Counts requests as they are answered.
class RequestMeter {
 public:
  explicit RequestMeter(const ServiceHost& host) : host_(host) {}  // `host` must outlive this.

  // Replaces `done` by a callback that counts first, and must not be called after this has gone.
  void Count(bool write, Service::Done& done);
  // Sets `done` and `use_since` of a write, with one allocation for counting and for the receipt.
  void Count(absl::AnyInvocable<void(Receipt)> done, Request& write);
  ServiceReport Report() const;  // With the requests, and nothing else.

 private:
  void Note(bool write, Instant begun, Outcome::Kind kind);

  const ServiceHost& host_;
  ServiceReport::Requests reads_, writes_;
};

// Adds what only a primary knows, if `own` is the status of one.
void AddLead(const Service::Status& own, ServiceReport::Shard& shard);
// Adds the shards of a cluster with one in each process. `own` is that of the copy at `node`.
void AddShardsOfNodes(const Node& node, const Service::Status& own, ServiceReport& report);
bool IsLeaving(const ClusterView& view);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_REPORTING_H_
