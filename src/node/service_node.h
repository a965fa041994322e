// The job of a node of a service.

#ifndef CLUSTERKIT_NODE_SERVICE_NODE_H_
#define CLUSTERKIT_NODE_SERVICE_NODE_H_

#include <memory>
#include <utility>

#include "membership/job.h"
#include "metadata/host_report.h"

namespace clusterkit {

// The node hosts replicas, which live in service/. They read their roles and leases from the
// node's view (metadata::Hosting), and report here what they hold and ask for.
class ServiceNode final : public Job {
 public:
  explicit ServiceNode(const Parts& parts);

  void OnReport(std::shared_ptr<const metadata::HostReport> report) { report_ = std::move(report); }

  std::unique_ptr<metadata::Participant> Participate(
      const metadata::ParticipantContext& context) override;
  absl::Status Depart(Departure kind, absl::Duration at_most) override;

 private:
  const Parts& parts_;
  std::shared_ptr<const metadata::HostReport> report_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_NODE_SERVICE_NODE_H_
