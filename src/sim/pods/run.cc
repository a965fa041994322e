// One run of pods: the steps of a script, and then, without any operator, rest.

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "sim/pods/arbiter_row.h"
#include "sim/pods/config_watch.h"
#include "sim/pods/orchestrator.h"
#include "sim/pods/process.h"
#include "sim/pods/setup.h"
#include "sim/pods/stop_watch.h"

namespace clusterkit::sim {
namespace {

constexpr absl::Duration kProbeEvery = absl::Milliseconds(100);

// A Deployment, its row, and the checkers of both.
struct Application {
  Application(PodWorld& world, int app, GroupWatch& groups)
      : number(app),
        row(world),
        owners(world, app, groups),
        configs(world, app),
        stops(world, app, owners),
        orchestrator(world, app,
                     {std::bind_front(&OwnerWatch::Owns, &owners), [this](const Pod& pod) {
                        owners.OnFault();
                        stops.OnDeath(pod);
                      }}) {}

  const int number;
  ArbiterRow row;
  OwnerWatch owners;
  ConfigWatch configs;
  StopWatch stops;
  Orchestrator orchestrator;
};

// The form of each step is checked, so its values can be read.
absl::Duration TimeOf(const Command& step, const char* key, absl::Duration otherwise = {}) {
  return step.Time(key, otherwise).value_or(otherwise);
}
int NumberOf(const Command& step, const char* key, int otherwise) {
  return static_cast<int>(step.Number(key, otherwise).value_or(otherwise));
}

class PodRun {
 public:
  PodRun(const PodSetup& setup, bool trace) : setup_(setup), world_(setup_, result_, trace) {}
  ~PodRun() { world_.EndProcesses(); }  // Their handlers use the checkers.
  RunResult Judge(const std::vector<FaultScript::Step>& steps);

 private:
  std::unique_ptr<PodProcess> MakeProcess(Pod& pod);
  void Turn();
  Instant CalmSince(const Application& app) const;

  void Begin(const FaultScript::Step& timed);
  std::vector<Pod*> Choose(const Application& app, const Command& step, Rng& rng) const;
  bool Act(Application& app, const Command& step);
  void Strike(Application& app, const Command& step, Pod& pod);
  void Restore(Application& app, const Command& step);

  std::string WhyNotAtRest(const Application& app) const;
  bool IsOver(Application& app);

  const PodSetup setup_;
  RunResult result_;
  PodWorld world_;
  GroupWatch groups_{world_};
  std::array<Application, kApplications> apps_{Application(world_, 0, groups_),
                                               Application(world_, 1, groups_)};
};

std::unique_ptr<PodProcess> PodRun::MakeProcess(Pod& pod) {
  Application& app = apps_[pod.app];
  Ownership ownership{.grants = app.owners.HandlersOf(pod),
                      .on_config = app.configs.HandlerOf(pod)};
  if (setup_.arbiter) app.row.Connect(pod, ownership);
  return std::make_unique<PodProcess>(world_, pod, std::move(ownership), [&app, &pod] {
    app.owners.OnExit(pod);
    app.orchestrator.OnExit(pod);
  });
}

// With an arbiter, a pod needs no other pod, and so no name that is true.
Instant PodRun::CalmSince(const Application& app) const {
  return std::max(world_.CalmSince(app.number),
                  setup_.arbiter ? app.row.well_since() : world_.NameIsTrueSince(app.number));
}

void PodRun::Turn() {
  for (Application& app : apps_) app.orchestrator.Reconcile();
  world_.Advance(kProbeEvery);
  for (Application& app : apps_) {
    if (app.orchestrator.replicas() == 0 && world_.Living(app.number).empty()) continue;
    for (Pod* pod : world_.Living(app.number)) groups_.Look(*pod);
    app.owners.Probe();
    app.stops.Probe(CalmSince(app));
  }
}

// --- Steps -------------------------------------------------------------------------------------

std::vector<Pod*> PodRun::Choose(const Application& app, const Command& step, Rng& rng) const {
  std::vector<Pod*> pods = world_.Living(app.number);
  if (step.name() == "end-proxy") std::erase_if(pods, std::not_fn(&Pod::proxied));
  if (step.HasWord("all") || pods.empty()) return pods;
  if (step.HasWord("newest")) {
    std::ranges::reverse(pods);
  } else if (!step.HasWord("oldest")) {
    for (size_t i = 1; i < pods.size(); ++i) std::swap(pods[i], pods[rng.Below(i + 1)]);
  }
  // The controller comes first, and then the other voters.
  const auto rank = [&](const Pod* pod) {
    if (!pod->Runs()) return 2;
    const std::shared_ptr<const ClusterView> view = pod->machine->node()->view();
    if (view->record() == nullptr) return 2;
    if (step.HasWord("controller") && view->record()->controller == view->self().id) return 0;
    return std::ranges::count(view->record()->voters, view->self().id) > 0 ? 1 : 2;
  };
  if (step.HasWord("controller") || step.HasWord("voter")) std::ranges::stable_sort(pods, {}, rank);
  const size_t count = step.HasWord("all-but-one") ? pods.size() - 1 : NumberOf(step, "count", 1);
  pods.resize(std::min(pods.size(), count));
  return pods;
}

void PodRun::Begin(const FaultScript::Step& timed) {
  const Command step = Command::Parse(timed.line);
  Application& app = apps_[step.HasWord("other") ? 1 : 0];
  world_.Trace("", "# " + timed.line);
  const auto planned = {"config", "delete", "rollout", "scale", "snapshot"};
  // Routes come late to the new pods of both applications.
  for (Application& one : apps_) {
    if (std::ranges::count(planned, step.name()) == 0) one.owners.OnFault();
  }
  if (Act(app, step)) return;
  // The choice of a step stays the same when other steps are left out.
  Rng rng(setup_.seed ^ static_cast<uint64_t>(absl::ToInt64Milliseconds(timed.at)) << 32);
  const std::vector<Pod*> pods = Choose(app, step, rng);
  const absl::Duration time = TimeOf(step, "for");
  if (step.name() == "arbiter" && (step.HasWord("all") || !pods.empty())) {
    const std::string& fault = step.words()[step.words()[0] == "other" ? 1 : 0];
    app.row.Strike(fault, step.HasWord("all") ? std::vector<Pod*>() : pods, time);
  } else if (pods.empty()) {
    result_.left_out.push_back(timed.line + ": there is no such pod");
  } else if (step.name() == "cut") {
    world_.Cut(pods, time);
  } else {
    for (Pod* pod : pods) Strike(app, step, *pod);
  }
}

// Returns false for a step that names pods.
bool PodRun::Act(Application& app, const Command& step) {
  const absl::Duration grace = TimeOf(step, "grace", Orchestrator::kGrace);
  if (step.name() == "scale") {
    app.orchestrator.Scale(NumberOf(step, "replicas", 0), grace);
  } else if (step.name() == "rollout") {
    const Orchestrator::Strategy usual;
    app.orchestrator.RollOut(
        {NumberOf(step, "surge", usual.surge), NumberOf(step, "unavailable", usual.unavailable),
         TimeOf(step, "wait", usual.wait)},
        grace);
  } else if (step.name() == "late-routes") {
    world_.DelayRoutes(TimeOf(step, "for"));
  } else if (step.name() == "foreign-value") {
    app.row.HoldForeignValue(TimeOf(step, "for"));
  } else if (step.name() == "snapshot") {
    app.orchestrator.Snapshot();
  } else if (step.name() == "restore") {
    Restore(app, step);
  } else {
    return false;
  }
  return true;
}

void PodRun::Restore(Application& app, const Command& step) {
  const bool all = step.HasWord("all"), same = step.HasWord("same-identity");
  if (!(all ? app.orchestrator.RestoreAll(same) : app.orchestrator.RestoreOne(same)))
    return result_.left_out.push_back("restore: there is no snapshot");
  // Other members make up for one disk, if its node can tell that it is a copy.
  if (!all && !same && world_.Living(app.number).size() > 1) return;
  app.owners.OnRestore();
  app.configs.OnRestore();
}

void PodRun::Strike(Application& app, const Command& step, Pod& pod) {
  Orchestrator& orchestrator = app.orchestrator;
  const absl::Duration time = TimeOf(step, "for");
  orchestrator.Hesitate(TimeOf(step, "replaced"));
  if (step.name() == "delete") {
    orchestrator.Delete(pod, TimeOf(step, "grace", Orchestrator::kGrace));
  } else if (step.name() == "lose") {
    if (step.HasWord("for-good") && !pod.terminating)
      orchestrator.Scale(std::max(orchestrator.replicas() - 1, 0), Orchestrator::kGrace);
    orchestrator.Lose(pod, TimeOf(step, "listed"));
  } else if (step.name() == "crash") {
    orchestrator.Crash(pod, time, step.HasWord("power"));
  } else if (step.name() == "end-proxy") {
    world_.Trace(pod.name, "loses its proxy");
    world_.EndProxy(pod, time, /*outwards=*/!step.HasWord("in"));
  } else if (!pod.IsAwake()) {
    result_.left_out.push_back(absl::StrCat(step.name(), ": ", pod.name, " is not awake"));
  } else if (step.name() == "config") {
    app.configs.Change(pod, step.HasWord("if"));
  } else {
    world_.Trace(pod.name, "is paused");
    pod.machine->Pause();
    world_.Trouble(pod, time);
    world_.After(time, [&pod] { pod.machine->Resume(); });
  }
}

// --- The end -----------------------------------------------------------------------------------

std::string PodRun::WhyNotAtRest(const Application& app) const {
  std::string why = app.owners.WhyUnsettled();
  if (why.empty()) why = app.configs.WhyUnsettled();
  if (why.empty() && world_.now() - app.owners.last_call() < 2 * world_.node_timeout())
    why = "slots go on moving";
  return why;
}

bool PodRun::IsOver(Application& app) {
  Orchestrator& orchestrator = app.orchestrator;
  const bool unused = app.number != 0 && orchestrator.replicas() == 0;
  if (const int least = std::max(1, setup_.expect); !unused && orchestrator.replicas() < least)
    orchestrator.Scale(least, Orchestrator::kGrace);
  if (!orchestrator.IsDone()) return false;
  if (unused) return true;
  if (app.stops.stopped()) {
    world_.Trace("", "# all pods are replaced");
    app.stops.ExcuseNoMore();
    const int unavailable = world_.rng().Chance(500) ? 0 : orchestrator.replicas();
    orchestrator.RollOut({.unavailable = unavailable}, Orchestrator::kGrace);
    return false;
  }
  const absl::Duration calm =
      world_.now() - std::max(CalmSince(app), world_.NameIsTrueSince(app.number));
  if (calm < 2 * world_.node_timeout()) return false;
  const std::string why = WhyNotAtRest(app);
  // A member that has lost its slots often gets none for sixteen node timeouts.
  const absl::Duration limit = 2 * StopWatch::kBound + 16 * world_.node_timeout();
  if (!why.empty() && calm > limit) {
    world_.Break("comes-to-rest",
                 absl::StrCat(why, ", ", absl::FormatDuration(limit), " after the last fault"));
  }
  return why.empty();
}

RunResult PodRun::Judge(const std::vector<FaultScript::Step>& steps) {
  world_.make_process = std::bind_front(&PodRun::MakeProcess, this);
  apps_[0].orchestrator.Scale(setup_.replicas, Orchestrator::kGrace);
  Instant last;
  for (const FaultScript::Step& step : steps) {
    world_.After(step.at, [this, &step] { Begin(step); });
    last = std::max(last, Instant{step.at});
  }
  for (bool over = false; !over && result_.violations.empty();) {
    Turn();
    result_.nodes = std::max(result_.nodes, world_.Living(0).size() + world_.Living(1).size());
    over = world_.now() > last &&
           std::ranges::count_if(apps_, std::bind_front(&PodRun::IsOver, this)) == kApplications;
  }
  if (result_.violations.empty()) {
    for (Application& app : apps_) app.configs.CheckKept();
  }
  result_.healing_bound = StopWatch::kBound;
  result_.length = world_.now().since_origin;
  return result_;
}

}  // namespace

const std::vector<std::string>& PodRules() {
  static const auto* const rules = new std::vector<std::string>{"applications-stay-apart",
                                                                "arbiter-is-used-well",
                                                                "comes-to-rest",
                                                                "config-agrees",
                                                                "config-is-kept",
                                                                "foreign-value-stays",
                                                                "grants-end-once",
                                                                "groups-merge",
                                                                "members-run",
                                                                "one-clock-is-outvoted",
                                                                "one-owner",
                                                                "release-first",
                                                                "script",
                                                                "slots-are-owned",
                                                                "tokens-grow"};
  return *rules;
}

RunResult RunPods(const FaultScript& script, bool trace) {
  const absl::StatusOr<PodSetup> setup = ReadPodSetup(script.cluster);
  absl::Status status = setup.status();
  for (const FaultScript::Step& step : script.steps) {
    if (status.ok()) status = CheckPodStep(step.line, *setup);
  }
  if (status.ok()) return std::make_unique<PodRun>(*setup, trace)->Judge(script.steps);
  RunResult refused;
  refused.violations.push_back({"script", std::string(status.message())});
  return refused;
}

}  // namespace clusterkit::sim
