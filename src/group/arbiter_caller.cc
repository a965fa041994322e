#include "group/arbiter_caller.h"

#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "adapters/os/thread.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "metadata/bootstrap/arbiter_value.h"
#include "metadata/bootstrap/seed_port.h"
#include "node/runtime/internals.h"

namespace clusterkit {
namespace {

absl::Status MakeCall(Arbiter& arbiter, const metadata::ArbiterCall& call,
                      metadata::ArbiterAnswer& answer) {
  if (call.desired) {
    CLUSTERKIT_ASSIGN_OR_RETURN(answer.swapped,
                                arbiter.CompareAndSet(call.expected, *call.desired));
    return absl::OkStatus();
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(answer.value, arbiter.Read());
  // A longer value is foreign, and this much of it shows that.
  if (answer.value.size() > Arbiter::kMaxValueBytesWithPods)
    answer.value.resize(Arbiter::kMaxValueBytesWithPods + 1);
  // The pods in the value existed before the read, so a later list lacks only those that ended.
  if (call.lists_pods) answer.pods = arbiter.ListPods();
  return absl::OkStatus();
}

}  // namespace

// Runs one job at a time.
class ArbiterCaller::Thread {
 public:
  using Job = absl::AnyInvocable<void()>;

  explicit Thread(EventLoop& loop) : shared_(std::make_shared<Shared>(loop)) {}
  // A call that hangs must not keep the host from ending its node. The thread then owns itself.
  ~Thread() {
    std::unique_lock lock(shared_->mutex);
    shared_->loop = nullptr;
    const bool busy = shared_->busy;
    lock.unlock();
    shared_->changed.notify_one();
    if (!busy) shared_->thread.Join();
  }

  absl::Status Start() {
    return shared_->thread.Start("ck-arbiter", [shared = shared_] { Serve(*shared); });
  }

  void Run(Job work, Job then) {
    const std::lock_guard lock(shared_->mutex);
    shared_->next.emplace(std::move(work), std::move(then));
    shared_->changed.notify_one();
  }

 private:
  struct Shared {
    explicit Shared(EventLoop& of) : loop(&of) {}

    os::Thread thread;
    std::mutex mutex;  // Guards the rest.
    std::condition_variable changed;
    EventLoop* loop;  // Null: the node has ended.
    std::optional<std::pair<Job, Job>> next;
    bool busy = false;
  };

  static void Serve(Shared& shared) {
    std::unique_lock lock(shared.mutex);
    while (true) {
      shared.changed.wait(lock, [&] { return shared.loop == nullptr || shared.next; });
      if (shared.loop == nullptr) return;
      std::pair<Job, Job> job = *std::exchange(shared.next, std::nullopt);
      shared.busy = true;
      lock.unlock();
      std::exchange(job.first, nullptr)();
      lock.lock();
      shared.busy = false;
      if (shared.loop != nullptr) shared.loop->Post(std::move(job.second));
    }
  }

  const std::shared_ptr<Shared> shared_;
};

ArbiterCaller::ArbiterCaller(Node& node, EventLoop& loop, std::shared_ptr<Arbiter> arbiter,
                             decltype(Ownership::run_aside) run_aside)
    : node_(node), loop_(loop), arbiter_(std::move(arbiter)), run_aside_(std::move(run_aside)) {}

ArbiterCaller::~ArbiterCaller() = default;

absl::Status ArbiterCaller::Start() {
  CLUSTERKIT_RETURN_IF_ERROR(Guarded([this] {
    pod_ = arbiter_->OwnPod();
    if (pod_.empty() || metadata::IsPodId(pod_)) return absl::OkStatus();
    return absl::InvalidArgumentError(
        "Arbiter::OwnPod must return at most 64 letters, digits and hyphens");
  }));
  if (run_aside_) return absl::OkStatus();
  thread_ = std::make_unique<Thread>(loop_);
  CLUSTERKIT_RETURN_IF_ERROR(thread_->Start());
  run_aside_ = [this](Thread::Job work, Thread::Job then) {
    thread_->Run(std::move(work), std::move(then));
  };
  return absl::OkStatus();
}

void ArbiterCaller::Enable() {
  NodeInternals::UseSeedPort(
      node_, [this](metadata::SeedPort& port, Instant now) { port.UseArbiter(pod_, now); });
}

// The core may be in the next group already, while the view waits for the disk.
uint64_t ArbiterCaller::ConfigVersion(const ClusterView& view) {
  uint64_t version = 0;
  if (view.record() == nullptr) return version;
  NodeInternals::UseSeedPort(node_, [&](metadata::SeedPort& port, Instant /*now*/) {
    version = port.ConfigAtArbiter(view.record()->cluster_id);
  });
  return version;
}

void ArbiterCaller::Advance() {
  std::optional<metadata::ArbiterCall> call;
  NodeInternals::UseSeedPort(
      node_, [&](metadata::SeedPort& port, Instant now) { call = port.TakeArbiterCall(now); });
  if (!call) return;
  const auto answer = std::make_shared<metadata::ArbiterAnswer>();
  run_aside_(
      [answer, arbiter = arbiter_, call = *std::move(call)] {
        answer->status = Guarded([&] { return MakeCall(*arbiter, call, *answer); });
      },
      [this, answer, alive = std::weak_ptr<bool>(alive_)] {
        if (alive.expired()) return;
        NodeInternals::UseSeedPort(node_, [&](metadata::SeedPort& port, Instant now) {
          port.OnArbiterAnswer(*answer, now);
        });
      });
}

}  // namespace clusterkit
