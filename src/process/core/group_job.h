// The job of a process that is a member of a group.

#ifndef CLUSTERKIT_PROCESS_CORE_GROUP_JOB_H_
#define CLUSTERKIT_PROCESS_CORE_GROUP_JOB_H_

#include <functional>
#include <utility>

#include "clusterkit/server/options.h"
#include "process/core/process_job.h"

namespace clusterkit {

class GroupJob final : public ProcessJob {
 public:
  struct Clocks {
    std::function<Instant()> now;  // That of the node's loop.
    std::function<absl::Time()> wall_clock;
  };

  // `options` and `ownership` outlive this object. The seeds and the weight come from `options`.
  GroupJob(const ServerOptions& options, const Ownership& ownership, Clocks clocks)
      : options_(options), ownership_(ownership), clocks_(std::move(clocks)) {}

  const Ownership* group() const override { return &ownership_; }
  bool NeedsBootstrapOrder(const Service::Seeds& seeds) const override;
  absl::Status Start(Node& node, Service::Seeds seeds) override;
  Next OnEvent(const Event& event, Instant now) override;
  Next Stop() override;
  // The node keeps its own time, and an idle member should cost little.
  absl::Duration tick_interval() const override { return absl::Milliseconds(500); }
  Service::Status status() const override;
  ServiceReport Report() const override;
  absl::Time time() const override { return clocks_.wall_clock(); }

 private:
  const ServerOptions& options_;
  const Ownership& ownership_;
  const Clocks clocks_;
  Node* node_ = nullptr;
  bool stopping_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_CORE_GROUP_JOB_H_
