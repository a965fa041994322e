// One simulated process: what OsProcess is to sockets, files and threads.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_SERVER_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_SERVER_H_

#include <memory>
#include <optional>

#include "process/core/group_job.h"
#include "process/core/process_core.h"
#include "server/core/service_job.h"
#include "sim/servers/deployment.h"
#include "sim/service_client.h"

namespace clusterkit::sim {

class SimulatedServer final : public Observer {
 public:
  // `all` outlives this.
  SimulatedServer(Deployment& all, const Name& name);

  // Call it once the node runs. If the start fails, the process says why and ends.
  void Start();
  void Terminate() { started_ ? core_->Stop() : Exit(); }
  void ReportBusy(absl::Duration held) { core_->ReportBusy(held); }  // REQUIRES: started().
  DataService* data() { return job().data(); }
  bool started() const { return started_; }
  Service& service() { return service_->service(); }  // REQUIRES: started(), and no group.

  void OnEvent(const Event& event, Instant now) override;
  void OnWarning(std::string_view text) override {
    Notice(absl::UnavailableError(std::string(text)));
  }

 private:
  struct Job {
    absl::AnyInvocable<void()> work, then;
  };

  ProcessJob& job() { return group_ ? static_cast<ProcessJob&>(*group_) : *service_; }
  Service::Ports ServicePorts();
  Service::Seeds Seeds();
  std::vector<Endpoint> BusesOf(const std::string& host) const;
  void RunAside(const std::shared_ptr<Job>& job, absl::Duration after);
  void Tick();
  void Notice(const absl::Status& notice);
  void Exit();
  void After(absl::Duration delay, std::function<void()> then) {
    all_.cluster.After(name_, delay, std::move(then));
  }

  Deployment& all_;
  const Name name_;
  Site& site_;
  Rng rng_;
  ServerOptions options_;
  const Ownership handlers_;
  CuttablePort copies_;
  SimulatedPort port_;
  std::unique_ptr<ProcessCore> core_;
  std::optional<GroupJob> group_;  // The process has one of these two.
  std::optional<ServiceJob> service_;
  bool started_ = false;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_SERVER_H_
