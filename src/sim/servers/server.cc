#include "sim/servers/server.h"

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "process/core/settings.h"

namespace clusterkit::sim {

SimulatedServer::SimulatedServer(Deployment& all, const Name& name)
    : all_(all),
      name_(name),
      site_(all.site(name)),
      rng_(all.rng.Next()),
      options_(site_.options),
      handlers_(all.make_handlers ? all.make_handlers(name) : Ownership()),
      copies_(all.cluster.NewTransport(name), &site_.faults),
      port_(all.cluster, name) {
  // The kernel chooses a free port.
  if (options_.copies_port == 0)
    options_.copies_port = static_cast<uint16_t>(32768 + rng_.Below(16384));
  options_.service.on_notice = [this](const absl::Status& notice) { Notice(notice); };
  const Service::Ports ports = ServicePorts();
  if (options_.node.group) {
    group_.emplace(options_, handlers_, GroupJob::Clocks{ports.now, ports.wall_clock});
  } else {
    if (all_.make_handlers) options_.service.grants = handlers_.grants;
    if (all_.on_committed)
      options_.service.on_committed = std::bind_front(all_.on_committed, name_);
    service_.emplace(options_, site_.volume, ports, [this] { return options_.copies_port; });
  }
  core_ = std::make_unique<ProcessCore>(
      options_, job(), ProcessCore::Ports{ports.now, ports.post, &port_, [this] { Exit(); }});
}

Service::Ports SimulatedServer::ServicePorts() {
  Service::Ports ports;
  ports.transport = &copies_;
  ports.now = all_.cluster.ClockOf(name_);
  ports.post = [this](std::function<void()> then) { After(absl::ZeroDuration(), std::move(then)); };
  ports.seed = rng_.Next();
  ports.run_aside = [this](auto work, auto then) {
    ++site_.asides;
    RunAside(std::make_shared<Job>(Job{std::move(work), std::move(then)}),
             all_.cluster.DiskFaultsOf(name_).sync_latency + absl::Milliseconds(rng_.Below(5)));
  };
  ports.wall_clock = [this] { return all_.WallClock() + site_.wall_error; };
  ports.run_together = site_.run_together;
  ports.calls = site_.calls;
  return ports;
}

void SimulatedServer::RunAside(const std::shared_ptr<Job>& job, absl::Duration after) {
  After(after, [this, job] {
    if (site_.faults.sync_hangs) return RunAside(job, Service::kTick);
    job->work();
    job->then();
  });
}

std::vector<Endpoint> SimulatedServer::BusesOf(const std::string& host) const {
  std::vector<Endpoint> buses;
  for (const Name& name : all_.cluster.names()) {
    const bool listed = name == name_ || all_.site(name).listed;
    if (listed && (host == name || host == Deployment::kAll))
      buses.push_back(all_.cluster.BusOf(name));
  }
  return buses;
}

Service::Seeds SimulatedServer::Seeds() {
  Service::Seeds seeds = SeedsOf(options_);
  seeds.look_up = [this](const Endpoint& seed, const Service::Seeds::Found& found) {
    After(rng_.Between(absl::ZeroDuration(), absl::Milliseconds(100)),
          [=, this] { found(BusesOf(seed.host)); });
  };
  return seeds;
}

void SimulatedServer::Start() {
  const absl::Status status = core_->Start(all_.cluster.node(name_), Seeds());
  started_ = status.ok();
  if (started_) return After(job().tick_interval(), [this] { Tick(); });
  Notice(status);
  Exit();
}

void SimulatedServer::Tick() {
  copies_.Tick();
  core_->Tick().IgnoreError();  // The service has given a notice.
  After(job().tick_interval(), [this] { Tick(); });
}

void SimulatedServer::OnEvent(const Event& event, Instant now) { core_->OnEvent(event, now); }

void SimulatedServer::Notice(const absl::Status& notice) {
  absl::StrAppend(&site_.notices, notice.message(), "\n");
  all_.Trace(name_, std::string(notice.message()));
}

// The loop finishes its turn first.
void SimulatedServer::Exit() {
  After(absl::ZeroDuration(), [this] {
    all_.Trace(name_, "exits");
    all_.cluster.Crash(name_, /*lose_unsynced=*/false);
  });
}

}  // namespace clusterkit::sim
