#include "sim/pods/stage.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/guarded.h"
#include "sim/pods/process.h"

namespace clusterkit::sim {
namespace {

// Calls a handler of the pod's worker, which waits while the worker's executor hangs.
template <auto Handler, typename... Arguments>
void Call(Pod& pod, GroupWorker* worker, Arguments... arguments) {
  if (worker == nullptr) return;
  auto call = [worker, ... arguments = std::move(arguments)]() mutable {
    (worker->*Handler)(std::move(arguments)...);
  };
  if (!pod.Runs() || pod.worker != worker) return call();
  pod.process->CallWorker(std::move(call));
}

// The checkers hear each call first, and then the user's worker, if there is one.
Ownership WatchedHandlers(Application& app, Pod& pod, GroupWorker* worker) {
  Ownership ownership;
  ownership.grants.gained = [&app, &pod, worker](const Grant& grant) {
    app.owners.OnGained(pod, grant);
    app.shares.CheckWhole(pod, grant);
    Call<&GroupWorker::OnGained>(pod, worker, grant);
  };
  ownership.grants.lost = [&app, &pod, worker](const Grant& grant) {
    app.owners.OnLost(pod, grant);
    app.shares.CheckWhole(pod, grant);
    app.guards.OnLost(pod, grant);
    Call<&GroupWorker::OnLost>(pod, worker, grant);
  };
  ownership.grants.revoked = [&app, &pod, worker](const Grant& grant,
                                                  absl::AnyInvocable<void() &&> release) {
    app.owners.OnRevoked(pod, grant);
    app.shares.CheckWhole(pod, grant);
    app.guards.OnRevoked(pod, grant);
    if (worker != nullptr)
      return Call<&GroupWorker::OnRevoked>(pod, worker, grant, std::move(release));
    app.owners.ReleaseLater(pod, grant, app.guards.DrainedFor(pod), std::move(release));
  };
  ownership.on_config = [watch = app.configs.HandlerOf(pod), &pod, worker](uint64_t version,
                                                                           std::string_view value) {
    watch(version, value);
    Call<&GroupWorker::OnConfig>(pod, worker, version, std::string(value));
  };
  ownership.on_members = [&app, &pod, worker](const std::vector<MemberInfo>& members) {
    app.rosters.OnMembers(pod, members);
    Call<&GroupWorker::OnMembers>(pod, worker, members);
  };
  return ownership;
}

}  // namespace

Application::Application(PodWorld& world, int app, GroupChecker& groups)
    : number(app),
      row(world),
      owners(world, app, groups),
      shares(world, app, owners),
      guards(world, app, owners, row),
      rosters(world, owners),
      configs(world, app),
      states(world, app, groups, owners),
      stops(world, app, owners, shares),
      orchestrator(world, app,
                   {std::bind_front(&ShareChecker::IsReady, &shares), [this](const Pod& pod) {
                      owners.OnFault();
                      stops.OnDeath(pod);
                    }}) {}

PodStage::PodStage(PodSetup setup, bool trace, WorkerFactory workers)
    : setup_(std::move(setup)), make_worker_(std::move(workers)), world_(setup_, result_, trace) {
  world_.make_process = std::bind_front(&PodStage::MakeProcess, this);
}

GroupWorker* PodStage::MakeWorker(Pod& pod) {
  if (setup_.state) return workers_.emplace_back(apps_[pod.app].states.MakeWorker(pod)).get();
  if (!make_worker_ || pod.app != 0) return nullptr;
  const absl::Status made = Guarded([this] {
    return workers_.emplace_back(make_worker_()) != nullptr ? absl::OkStatus()
                                                            : absl::InternalError("null");
  });
  if (made.ok()) return workers_.back().get();
  world_.Break("members-run", absl::StrCat("the factory has made no worker: ", made.message()));
  return nullptr;
}

std::unique_ptr<PodProcess> PodStage::MakeProcess(Pod& pod) {
  Application& app = apps_[pod.app];
  pod.worker = MakeWorker(pod);
  pod.partitions = app.shares.partitions();
  pod.frozen = false;
  pod.hung_until = Instant::InfinitePast();
  app.owners.OnStart(pod);
  app.guards.OnStart(pod);
  app.rosters.OnMembers(pod, {});
  Ownership ownership = WatchedHandlers(app, pod, pod.worker);
  ownership.grants.release_timeout = setup_.release_timeout;
  ownership.partitions = pod.partitions;
  ownership.keeps_up = [this, &pod] {
    return world_.now() >= pod.hung_until || world_.now() - pod.hung_since < absl::Seconds(5);
  };
  if (setup_.arbiter) app.row.Connect(pod, ownership);
  return std::make_unique<PodProcess>(world_, pod, std::move(ownership), [&app, &pod] {
    app.owners.OnExit(pod);
    app.states.OnExit(pod);
    app.orchestrator.OnExit(pod);
  });
}

void PodStage::Advance(absl::Duration time) {
  advancing_ = true;
  const Instant until = world_.now() + absl::Ceil(time, absl::Nanoseconds(1));
  while (world_.now() < until && !broken()) {
    if (world_.now() == turn_ends_) {
      for (Application& app : apps_) {
        app.orchestrator.Reconcile();
        OrderBootstrap(app);
      }
      turn_ends_ = turn_ends_ + kTurn;
    }
    world_.Advance(std::min(until, turn_ends_) - world_.now());
    if (world_.now() == turn_ends_) Probe();
  }
  advancing_ = false;
}

// The operator knows when no member is left, and then tries until there is a group.
void PodStage::OrderBootstrap(const Application& app) {
  if (!setup_.manual || setup_.arbiter) return;
  const std::vector<Pod*>& pods = world_.Living(app.number);
  const auto knows_group = [](const Pod* pod) {
    return pod->Metadata() != nullptr || pod->Saved().value_or(metadata::Saved()).raft;
  };
  const auto awake = std::ranges::find_if(pods, &Pod::IsAwake);
  if (awake == pods.end() || std::ranges::any_of(pods, knows_group)) return;
  (*awake)->machine->node()->Bootstrap().IgnoreError();
}

void PodStage::FinishTurn() {
  Advance(world_.now() == turn_ends_ ? kTurn : turn_ends_ - world_.now());
}

void PodStage::Probe() {
  for (Application& app : apps_) {
    if (app.orchestrator.replicas() == 0 && world_.Living(app.number).empty()) continue;
    for (Pod* pod : world_.Living(app.number)) groups_.Look(*pod);
    app.owners.Probe();
    app.shares.Probe();
    app.guards.Probe();
    if (setup_.state) app.states.Probe();
    app.stops.Probe(CalmSince(app));
  }
  result_.nodes = std::max(result_.nodes, world_.Living(0).size() + world_.Living(1).size());
}

// With an arbiter, a pod needs no other pod, and so no name that is true. But the API server must
// have learned of each lost machine.
Instant PodStage::CalmSince(const Application& app) const {
  return std::max({world_.CalmSince(app.number), app.shares.calm_since(),
                   setup_.api_server ? world_.ListIsTrueSince(app.number) : Instant(),
                   setup_.arbiter ? app.row.well_since() : world_.NameIsTrueSince(app.number)});
}

std::string PodStage::WhyNotAtRest(const Application& app, const std::vector<Pod*>& pods,
                                   absl::Duration calm) const {
  const absl::Duration timeout = world_.node_timeout();
  const absl::Duration quiet = world_.now() - app.owners.last_call();
  std::string why = app.shares.WhyNotOwned(pods);
  // Only the user knows the loads that its workers report. So any shares are taken as final that
  // have outlasted the longest wait of a member for slots.
  const bool unknown_loads = make_worker_ && app.number == 0;
  if (why.empty() && (!unknown_loads || std::min(calm, quiet) < 20 * timeout))
    why = app.shares.WhyUneven(pods);
  if (why.empty()) why = app.owners.WhyUnsettled(pods);
  if (why.empty()) why = app.configs.WhyUnsettled(pods);
  if (why.empty() && quiet < (app.shares.has_loads() ? 4 : 2) * timeout) why = "slots go on moving";
  if (why.empty()) why = app.rosters.WhyUnsettled(pods);
  if (why.empty()) why = app.guards.WhyRefused(pods);
  return why;
}

}  // namespace clusterkit::sim
