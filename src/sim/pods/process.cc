#include "sim/pods/process.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "group/grant_dispatcher.h"
#include "group/member_access.h"
#include "process/core/settings.h"

namespace clusterkit::sim {

ServerOptions OptionsOfPod(const PodSetup& setup, const Pod& pod) {
  const std::string application = pod.app == 0 ? "billing" : "reports";
  ServerOptions options = ServerOptions::ForGroup();
  options.host = pod.address;
  options.port = PodWorld::kPort;
  options.seeds = {{setup.alike ? "workers" : application, PodWorld::kPort}};
  options.expect = std::max(setup.expect, 1);
  if (!setup.manual) options.bootstrap = BootstrapMode::kAutomatic;
  options.node.details.metadata = setup.metadata;
  if (setup.zones > 0)
    options.zone = absl::StrCat("zone-", pod.number % static_cast<size_t>(setup.zones));
  if (setup.named) options.cluster_name = application;
  return ForGroup(std::move(options));
}

PodProcess::PodProcess(PodWorld& world, Pod& pod, Ownership handlers, std::function<void()> on_exit)
    : world_(world),
      pod_(pod),
      options_(OptionsOfPod(world.setup(), pod)),
      ownership_(std::move(handlers)),
      job_(options_, ownership_,
           {[this] { return pod_.machine->clock().Now(); },
            [this] { return world_.WallClock(pod_); }}),
      core_(options_, job_, Ports(std::move(on_exit))) {
  options_.service.on_notice = [this](const absl::Status& notice) {
    world_.Trace(pod_.name, std::string(notice.message()));
  };
}

ProcessCore::Ports PodProcess::Ports(std::function<void()> on_exit) {
  ProcessCore::Ports ports;
  ports.now = [this] { return pod_.machine->clock().Now(); };
  ports.post = [this](std::function<void()> then) {
    pod_.machine->After(absl::ZeroDuration(), std::move(then));
  };
  ports.clients = &port_;
  // The loop finishes its turn first.
  ports.exit = [this, on_exit = std::move(on_exit)] {
    pod_.machine->After(absl::ZeroDuration(), on_exit);
  };
  return ports;
}

void PodProcess::Start() {
  std::function<void(absl::AnyInvocable<void()>)> executor;
  if (pod_.worker != nullptr)
    executor = std::bind_front(
        world_.setup().state ? &PodProcess::Execute : &PodProcess::CallWorker, this);
  MemberAccess::Attach(pod_.Member(), pod_.worker, std::move(executor));
  Service::Seeds seeds = SeedsOf(options_);
  seeds.look_up = std::bind_front(&PodProcess::LookUp, this);
  const absl::Status status = core_.Start(*pod_.machine->node(), std::move(seeds));
  if (status.ok()) return Tick();
  world_.Break("members-run", absl::StrCat(pod_.name, " does not start: ", status.message()));
}

void PodProcess::LookUp(const Endpoint& seed, const Service::Seeds::Found& found) {
  pod_.machine->After(world_.rng().Between({}, absl::Milliseconds(30)), [=, this] {
    std::vector<Endpoint> buses;
    for (std::string& address : world_.LookUp(pod_))
      buses.push_back({std::move(address), seed.port});
    found(std::move(buses));
  });
}

void PodProcess::CallWorker(absl::AnyInvocable<void()>&& call) {
  if (world_.setup().state || (tasks_.empty() && world_.now() >= pod_.hung_until)) return call();
  Execute([this, call = std::move(call)]() mutable {
    const absl::Status thrown = CallHandler("that has waited", std::move(call));
    if (!thrown.ok()) options_.service.on_notice(thrown);
  });
}

void PodProcess::Execute(absl::AnyInvocable<void()>&& task) {
  tasks_.push_back(std::move(task));
  if (tasks_.size() == 1) RunTaskLater();
}

void PodProcess::RunTaskLater() {
  Rng& rng = world_.rng();
  pod_.machine->After(rng.Between({}, absl::Milliseconds(rng.Chance(50) ? 100 : 2)), [this] {
    if (world_.now() >= pod_.hung_until) {
      tasks_.front()();
      tasks_.pop_front();
    }
    if (!tasks_.empty()) RunTaskLater();
  });
}

void PodProcess::Tick() {
  pod_.machine->After(job_.tick_interval(), [this] {
    core_.Tick().IgnoreError();  // Only a state machine fails.
    Tick();
  });
}

// A paused process gets the signal when it goes on.
void PodProcess::Terminate() {
  pod_.machine->After(absl::ZeroDuration(), [this] { core_.Stop(); });
}

}  // namespace clusterkit::sim
