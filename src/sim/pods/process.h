// The process of a pod: what a Group is to sockets, files and threads.

#ifndef CLUSTERKIT_SRC_SIM_PODS_PROCESS_H_
#define CLUSTERKIT_SRC_SIM_PODS_PROCESS_H_

#include <deque>
#include <functional>
#include <string_view>

#include "process/core/group_job.h"
#include "process/core/process_core.h"
#include "sim/pods/world.h"

namespace clusterkit::sim {

// The defaults of a Group, with the name of the pod's application as the only seed.
ServerOptions OptionsOfPod(const PodSetup& setup, const Pod& pod);

class PodProcess final : public Observer {
 public:
  // `on_exit` is called when the process ends by itself. `world` and `pod` outlive this.
  PodProcess(PodWorld& world, Pod& pod, Ownership handlers, std::function<void()> on_exit);

  void Start();      // Call it once the node runs.
  void Terminate();  // SIGTERM.
  // Runs a call of the worker at once, unless a user's executor hangs or is still catching up.
  void CallWorker(absl::AnyInvocable<void()>&& call);

  void OnEvent(const Event& event, Instant now) override { core_.OnEvent(event, now); }
  void OnWarning(std::string_view text) override { world_.Trace(pod_.name, std::string(text)); }

 private:
  // No client and no operator ever comes.
  class UnusedPort final : public FramedPort {
    void Serve(StreamRole /*role*/, FrameHandler* /*handler*/) override {}
    void Send(LinkId /*link*/, std::string_view /*frame*/) override {}
    size_t QueuedBytes(LinkId /*link*/) const override { return 0; }
    void SetReading(LinkId /*link*/, bool /*reading*/) override {}
    void Close(LinkId /*link*/) override {}
  };

  ProcessCore::Ports Ports(std::function<void()> on_exit);
  void LookUp(const Endpoint& seed, const Service::Seeds::Found& found);
  void Tick();
  // Runs the tasks late and in their order. With PodSetup::state, all messages wait here.
  void Execute(absl::AnyInvocable<void()>&& task);
  void RunTaskLater();

  PodWorld& world_;
  Pod& pod_;
  ServerOptions options_;
  const Ownership ownership_;
  std::deque<absl::AnyInvocable<void()>> tasks_;
  UnusedPort port_;
  GroupJob job_;
  ProcessCore core_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_PODS_PROCESS_H_
