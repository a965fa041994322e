// A server: the process of one node of a replicated service.
//
// All that a Server has in common with a Group is in process/. This folder adds what only data
// needs: a Service, threads for its state machines, the watch on calls that take long, and the
// restore from a backup. ServiceJob connects the Service to the process. It does no I/O, so the
// simulator runs it too.

#ifndef CLUSTERKIT_SERVER_CORE_SERVICE_JOB_H_
#define CLUSTERKIT_SERVER_CORE_SERVICE_JOB_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "clusterkit/server/options.h"
#include "process/core/process_job.h"
#include "server/core/readiness.h"

namespace clusterkit {

class ServiceJob final : public ProcessJob, private DataService {
 public:
  // `options`, `machines` and the ports outlive this object. `replication_port` tells the port at
  // which the service's transport has begun to listen.
  ServiceJob(const ServerOptions& options, StateMachines& machines, const Service::Ports& ports,
             std::function<uint16_t()> replication_port);

  Service& service() { return service_; }

  DataService* data() override { return this; }
  bool NeedsBootstrapOrder(const Service::Seeds& seeds) const override;
  absl::Status Start(Node& node, Service::Seeds seeds) override;
  Next OnEvent(const Event& event, Instant now) override;
  Next Stop() override;
  absl::Duration tick_interval() const override { return Service::kTick; }
  void Tick() override { service_.Tick(); }
  absl::Status CheckHealth() override;
  Service::Status status() const override { return service_.status(); }
  ServiceReport Report() const override { return service_.Report(); }
  absl::Time time() const override { return service_.time(); }

 private:
  void Submit(ClientRequest&& request) override { service_.Submit(std::move(request)); }
  void OnClients(size_t waiters) override { service_.OnClients(waiters); }
  std::optional<uint64_t> TokenFor(SlotId slot) const override { return service_.TokenFor(slot); }
  void Snapshot(SlotId slot,
                absl::AnyInvocable<void(Outcome, StateMachine::Pieces)> done) override {
    service_.Snapshot(slot, std::move(done));
  }
  void PauseCluster(bool paused) override { service_.PauseCluster(paused); }
  void YieldPrimaries(bool yields) override { service_.YieldPrimaries(yields); }
  std::vector<placement::Shard> shards() const override { return service_.shards(); }
  bool IsBehind(const ServiceReport& report) const override;
  absl::Duration LongestCall() const override;

  const ServerOptions& options_;
  const std::function<Instant()> now_;
  const std::function<uint16_t()> replication_port_;
  const bool durable_;  // See StateMachines::Durable.
  Service service_;
  Readiness readiness_;
  Node* node_ = nullptr;
  bool stopping_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVER_CORE_SERVICE_JOB_H_
