// A user's workers on the stage of pods, as a test directs it or as a script does.

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "clusterkit/sim/group.h"
#include "sim/pods/stage.h"
#include "sim/pods/worker_campaign.h"

namespace clusterkit::sim {

class GroupSimulation::Impl {
 public:
  using Request = std::function<bool(GroupWorker&, Rng&)>;

  explicit Impl(PodStage::WorkerFactory factory) : factory_(std::move(factory)) {}

  absl::Status Begin(const PodSetup& setup, bool trace);
  // The destructor of a worker finds a group that has not started.
  void End() { stage_.reset(); }
  // Whether the caller may act on the group now.
  absl::Status Usable() const;
  absl::StatusOr<Pod*> PodOf(const GroupWorker* worker) const;
  std::vector<Pod*> Running() const;
  std::vector<Pod*> Reachable() const;
  void Freeze(Pod& pod);
  void Resume(Pod& pod);

  absl::Status Play(CampaignRun& run, const Request& request);
  void RunAt(Pod& pod, const std::function<void(GroupWorker&)>& call);
  void MayFreeze();
  const Pod* caller() const { return stage_->advancing() ? nullptr : caller_.pod; }

  bool started() const { return stage_ != nullptr; }
  PodStage& stage() const { return *stage_; }
  PodWorld& world() const { return stage_->world(); }
  Application& app() const { return stage_->apps()[0]; }

 private:
  struct Caller {
    Pod* pod = nullptr;
    const GroupWorker* worker = nullptr;  // The pod may have a later one by now.
  };

  void MakeRequests();
  void EndFaultsOfRequests();

  const PodStage::WorkerFactory factory_;
  std::unique_ptr<PodStage> stage_;
  Caller caller_;  // Runs the present request.
  // These are of a campaign.
  const Request* request_ = nullptr;
  Rng rng_{0};
  std::optional<absl::Duration> next_freeze_;
  bool freezing_ = false;
};

absl::Status GroupSimulation::Impl::Begin(const PodSetup& setup, bool trace) {
  if (started()) return absl::FailedPreconditionError("call Start or Play only once");
  if (!factory_) return absl::InvalidArgumentError("the factory of workers is null");
  stage_ = std::make_unique<PodStage>(setup, trace, factory_);
  return absl::OkStatus();
}

absl::Status GroupSimulation::Impl::Usable() const {
  if (!started()) return absl::FailedPreconditionError("call Start or Play first");
  if (stage_->advancing()) {
    return absl::FailedPreconditionError(
        "a handler or the factory cannot direct the simulation: do that from the test");
  }
  if (!stage_->broken()) return absl::OkStatus();
  const Violation& violation = stage_->result().violations.front();
  return absl::InternalError(
      absl::StrCat("the rule ", violation.rule, " is broken: ", violation.text));
}

std::vector<Pod*> GroupSimulation::Impl::Running() const {
  if (!started()) return {};
  std::vector<Pod*> pods = world().Living(0);
  std::erase_if(pods, [](const Pod* pod) { return !pod->Runs() || pod->worker == nullptr; });
  return pods;
}

std::vector<Pod*> GroupSimulation::Impl::Reachable() const {
  std::vector<Pod*> pods = Running();
  std::erase_if(pods, [this](const Pod* pod) {
    return !pod->IsAwake() || pod->side != 0 || pod->hung_until > world().now();
  });
  return pods;
}

absl::StatusOr<Pod*> GroupSimulation::Impl::PodOf(const GroupWorker* worker) const {
  CLUSTERKIT_RETURN_IF_ERROR(Usable());
  for (Pod* pod : Running()) {
    if (pod->worker == worker) return pod;
  }
  return absl::InvalidArgumentError(
      worker == nullptr ? "the worker is null: a key has no owner until the group has settled"
                        : "the worker's process has ended, or it is of another group");
}

void GroupSimulation::Impl::Freeze(Pod& pod) {
  world().Trace(pod.name, "is paused");
  app().owners.OnFault();
  pod.machine->Pause();
  pod.frozen = true;
}

void GroupSimulation::Impl::Resume(Pod& pod) {
  world().Trace(pod.name, "goes on");
  pod.machine->Resume();
  pod.frozen = false;
  if (pod.hung_until == Instant::InfiniteFuture())
    pod.hung_until = pod.troubled_until = world().now();
}

// --- A campaign --------------------------------------------------------------------------------

absl::Status GroupSimulation::Impl::Play(CampaignRun& run, const Request& request) {
  if (run.result) return absl::FailedPreconditionError("call Play once in each run");
  CLUSTERKIT_RETURN_IF_ERROR(Begin(run.setup, run.trace));
  rng_ = Rng(run.setup.seed ^ 0x7265717565);
  request_ = &request;
  PlaySteps(*stage_, run.steps,
            {[this] { MakeRequests(); }, [this] { EndFaultsOfRequests(); },
             [this](absl::Duration time) { next_freeze_ = time; }});
  request_ = nullptr;
  if (std::exchange(next_freeze_, std::nullopt))
    stage_->result().left_out.emplace_back("freeze-request: no request has called MayFreeze");
  run.result = stage_->result();
  return Usable();
}

void GroupSimulation::Impl::MakeRequests() {
  constexpr int kRequestsInTurn = 2;
  for (int i = 0; i < kRequestsInTurn && !stage_->broken(); ++i) {
    std::vector<Pod*> pods = Running();
    std::erase_if(pods, std::not_fn(&Pod::IsAwake));
    if (pods.empty()) return;
    RunAt(*pods[rng_.Below(pods.size())], [this](GroupWorker& worker) {
      const absl::Status ended = Guarded([&] {
        if ((*request_)(worker, rng_)) ++stage_->result().writes.acknowledged;
        return absl::OkStatus();
      });
      if (!ended.ok())
        world().Break(kUsersRule, absl::StrCat("a request has ended in an ", ended.message()));
    });
  }
}

void GroupSimulation::Impl::EndFaultsOfRequests() {
  world().Heal();
  for (Pod* pod : Running()) {
    if (pod->frozen || pod->hung_until == Instant::InfiniteFuture()) Resume(*pod);
  }
}

void GroupSimulation::Impl::RunAt(Pod& pod, const std::function<void(GroupWorker&)>& call) {
  const absl::Cleanup then = [this, outer = caller_] { caller_ = outer; };
  caller_ = {&pod, pod.worker};
  call(*pod.worker);
}

// The frozen request stays on the stack, and the others run above it.
void GroupSimulation::Impl::MayFreeze() {
  Pod* const pod = caller_.pod;
  if (!next_freeze_ || freezing_ || pod == nullptr || !Usable().ok()) return;
  if (pod->worker != caller_.worker || !pod->IsAwake()) return;
  const Instant until = world().now() + *next_freeze_;
  next_freeze_.reset();
  freezing_ = true;
  world().Trace(pod->name, "is amid a request");
  Freeze(*pod);
  while (world().now() < until && !stage_->broken()) {
    stage_->FinishTurn();
    MakeRequests();
  }
  if (pod->frozen) Resume(*pod);
  freezing_ = false;
}

// --- GroupSimulation ---------------------------------------------------------------------------

GroupSimulation::GroupSimulation(std::function<std::unique_ptr<GroupWorker>()> factory)
    : impl_(std::make_unique<Impl>(std::move(factory))) {}

GroupSimulation::~GroupSimulation() { impl_->End(); }

absl::Status GroupSimulation::Start(const GroupOptions& options) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const PodSetup setup, SetupOfWorkers(options));
  CLUSTERKIT_RETURN_IF_ERROR(impl_->Begin(setup, /*trace=*/true));
  CLUSTERKIT_RETURN_IF_ERROR(Scale(options.members));
  return Settle();
}

absl::Status GroupSimulation::PlayRun(CampaignRun& run, const Impl::Request& request) {
  return impl_->Play(run, request);
}

absl::Status GroupSimulation::Advance(absl::Duration time) {
  CLUSTERKIT_RETURN_IF_ERROR(impl_->Usable());
  if (time < absl::ZeroDuration() || time > absl::Hours(24)) {
    return absl::InvalidArgumentError(
        absl::StrCat("the time is ", absl::FormatDuration(time), ": 0 to 24h are allowed"));
  }
  impl_->stage().Advance(time);
  return impl_->Usable();
}

absl::Status GroupSimulation::Settle() {
  CLUSTERKIT_RETURN_IF_ERROR(impl_->Usable());
  PodWorld& world = impl_->world();
  const Instant began = world.now();
  const absl::Duration limit = absl::Minutes(3) + world.setup().release_timeout;
  for (;;) {
    impl_->stage().FinishTurn();
    CLUSTERKIT_RETURN_IF_ERROR(impl_->Usable());
    const bool complete =
        impl_->app().orchestrator.IsDone() && std::ranges::all_of(world.Living(0), &Pod::Runs);
    const absl::Duration waited = world.now() - began;
    const std::vector<Pod*> pods = impl_->Reachable();
    std::string why = "pods are still starting or stopping";
    if (complete) {
      why = pods.empty() && !world.Living(0).empty()
                ? "each member is frozen or cut off, or hangs"
                : impl_->stage().WhyNotAtRest(impl_->app(), pods, waited);
    }
    if (why.empty()) return absl::OkStatus();
    if (waited < limit) continue;
    return absl::DeadlineExceededError(
        absl::StrCat("the group has not settled within ", absl::FormatDuration(limit), ": ", why));
  }
}

absl::StatusOr<uint64_t> GroupSimulation::SetConfig(std::string value) {
  CLUSTERKIT_RETURN_IF_ERROR(impl_->Usable());
  const std::vector<Pod*> pods = impl_->Reachable();
  const auto stays = std::ranges::find(pods, false, &Pod::terminating);
  if (stays == pods.end())
    return absl::UnavailableError("each member is frozen, cut off or stopping");
  Pod& pod = **stays;
  const auto result = std::make_shared<std::optional<absl::StatusOr<uint64_t>>>();
  CLUSTERKIT_RETURN_IF_ERROR(impl_->app().configs.Set(
      pod, std::move(value), std::nullopt,
      [result](const absl::StatusOr<uint64_t>& version) { *result = version; }));
  for (const GroupWorker* asked = pod.worker; !result->has_value();) {
    if (!pod.IsAwake() || pod.worker != asked)
      return absl::UnknownError("the member has failed, and the change may have taken effect");
    CLUSTERKIT_RETURN_IF_ERROR(Advance(PodStage::kTurn));
  }
  CLUSTERKIT_RETURN_IF_ERROR(Advance(absl::Seconds(1)));
  return result->value_or(0);
}

absl::Status GroupSimulation::Scale(int members) {
  CLUSTERKIT_RETURN_IF_ERROR(impl_->Usable());
  CLUSTERKIT_RETURN_IF_ERROR(CheckRange("members", members, 0, PodSetup::kMaxReplicas));
  impl_->app().orchestrator.Scale(members, Orchestrator::kGrace);
  return absl::OkStatus();
}

absl::Status GroupSimulation::RollOut() {
  CLUSTERKIT_RETURN_IF_ERROR(impl_->Usable());
  impl_->app().orchestrator.RollOut({}, Orchestrator::kGrace);
  return absl::OkStatus();
}

absl::Status GroupSimulation::Stop(const GroupWorker* worker) {
  CLUSTERKIT_ASSIGN_OR_RETURN(Pod* const pod, impl_->PodOf(worker));
  impl_->app().orchestrator.Delete(*pod, Orchestrator::kGrace);
  return absl::OkStatus();
}

absl::Status GroupSimulation::Crash(const GroupWorker* worker) {
  CLUSTERKIT_ASSIGN_OR_RETURN(Pod* const pod, impl_->PodOf(worker));
  impl_->app().owners.OnFault();
  impl_->app().orchestrator.Crash(*pod, absl::Seconds(1), /*power=*/false);
  impl_->world().DestroyDeadProcesses();  // Their tokens end with them.
  return absl::OkStatus();
}

absl::Status GroupSimulation::Freeze(const GroupWorker* worker) {
  CLUSTERKIT_ASSIGN_OR_RETURN(Pod* const pod, impl_->PodOf(worker));
  impl_->Freeze(*pod);
  return absl::OkStatus();
}

absl::Status GroupSimulation::Hang(const GroupWorker* worker) {
  CLUSTERKIT_ASSIGN_OR_RETURN(Pod* const pod, impl_->PodOf(worker));
  impl_->app().owners.OnFault();
  impl_->world().Hang(*pod, absl::InfiniteDuration());
  return absl::OkStatus();
}

absl::Status GroupSimulation::Resume(const GroupWorker* worker) {
  CLUSTERKIT_ASSIGN_OR_RETURN(Pod* const pod, impl_->PodOf(worker));
  impl_->Resume(*pod);
  return absl::OkStatus();
}

absl::Status GroupSimulation::Cut(const std::vector<const GroupWorker*>& workers) {
  CLUSTERKIT_RETURN_IF_ERROR(impl_->Usable());
  std::vector<Pod*> pods;
  for (const GroupWorker* worker : workers) {
    CLUSTERKIT_ASSIGN_OR_RETURN(Pod* const pod, impl_->PodOf(worker));
    pods.push_back(pod);
  }
  impl_->app().owners.OnFault();
  impl_->world().CutUntilHealed(pods);
  return absl::OkStatus();
}

absl::Status GroupSimulation::Heal() {
  CLUSTERKIT_RETURN_IF_ERROR(impl_->Usable());
  impl_->world().Heal();
  return absl::OkStatus();
}

void GroupSimulation::MayFreeze() { impl_->MayFreeze(); }

absl::Duration GroupSimulation::elapsed() const {
  return impl_->started() ? impl_->world().now().since_origin : absl::ZeroDuration();
}

const std::string& GroupSimulation::trace() const {
  static const auto* const none = new std::string;
  return impl_->started() ? impl_->stage().result().trace : *none;
}

std::vector<GroupWorker*> GroupSimulation::Running() const {
  std::vector<GroupWorker*> workers;
  for (const Pod* pod : impl_->Running()) workers.push_back(pod->worker);
  return workers;
}

GroupWorker* GroupSimulation::FindOwner(SlotId slot) const {
  for (const Pod* pod : impl_->Running()) {
    if (pod->Member().TokenFor(slot)) return pod->worker;
  }
  return nullptr;
}

void GroupSimulation::Visit(const Endpoint& address,
                            const std::function<void(GroupWorker&)>& call) {
  for (Pod* pod : impl_->Running()) {
    const Pod* caller = impl_->caller();
    if (address == Endpoint{pod->address, PodWorld::kPort} && pod->IsAwake() &&
        pod->side == (caller != nullptr ? caller->side : 0))
      return impl_->RunAt(*pod, call);
  }
}

}  // namespace clusterkit::sim
