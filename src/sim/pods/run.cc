// One run of pods: the steps of a script, and then rest. The operator only ever bootstraps.

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "process/core/settings.h"
#include "sim/pods/setup.h"
#include "sim/pods/stage.h"

namespace clusterkit::sim {
namespace {

// The form of each step is checked, so its values can be read.
absl::Duration TimeOf(const Command& step, const char* key, absl::Duration otherwise = {}) {
  return step.Time(key, otherwise).value_or(otherwise);
}
int NumberOf(const Command& step, const char* key, int otherwise) {
  return static_cast<int>(step.Number(key, otherwise).value_or(otherwise));
}

class PodRun {
 public:
  PodRun(PodStage& stage, const PodClients& clients) : stage_(stage), clients_(clients) {}
  void Play(const std::vector<FaultScript::Step>& steps);

 private:
  void Begin(const FaultScript::Step& timed);
  std::vector<Pod*> Choose(const Application& app, const Command& step, Rng& rng) const;
  bool Act(Application& app, const Command& step);
  void Strike(Application& app, const Command& step, Pod& pod);
  void Restore(Application& app, const Command& step);
  void BootstrapRashly(Pod& pod);

  bool IsOver(Application& app);

  PodStage& stage_;
  const PodClients& clients_;
  PodWorld& world_ = stage_.world();
  const PodSetup& setup_ = world_.setup();
  RunResult& result_ = stage_.result();
  std::array<Application, kApplications>& apps_ = stage_.apps();
  Instant last_step_;
};

// --- Steps -------------------------------------------------------------------------------------

std::vector<Pod*> PodRun::Choose(const Application& app, const Command& step, Rng& rng) const {
  std::vector<Pod*> pods = world_.Living(app.number);
  if (step.name() == "end-proxy") std::erase_if(pods, std::not_fn(&Pod::proxied));
  if (step.name() == "take") std::erase_if(pods, [](Pod* pod) { return !pod->Member().yields(); });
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
    return std::ranges::contains(view->record()->voters, view->self().id) ? 1 : 2;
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
  const auto planned = {"config",  "delete", "flags",    "hold", "load",
                        "rollout", "scale",  "snapshot", "take", "yield"};
  // Routes come late to the new pods of both applications.
  for (Application& one : apps_) {
    if (!std::ranges::contains(planned, step.name())) one.owners.OnFault();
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
  } else if (step.name() == "flags") {
    app.shares.SetPartitions(NumberOf(step, "partitions", 0));
  } else if (step.name() == "load") {
    app.shares.DrawLoads(NumberOf(step, "hot", 1));
  } else if (step.name() == "freeze-request" && clients_.freeze_request) {
    clients_.freeze_request(TimeOf(step, "for"));
  } else if (step.name() == "freeze-request") {
    result_.left_out.emplace_back("freeze-request: only a user's workers have requests");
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

// The operator takes each pod that does not answer for lost.
void PodRun::BootstrapRashly(Pod& pod) {
  BootstrapOrder order{.expect = 1};
  for (const Pod& other : world_.pods()) {
    if (other.app == pod.app && other.listed && !world_.Reach(pod, other) &&
        order.without.size() < Service::Seeds::kMaxAddresses)
      order.without.push_back(BusOf({other.address, PodWorld::kPort}));
  }
  const absl::Status taken = pod.machine->node()->Bootstrap(order);
  world_.Trace(pod.name, "is told to bootstrap: " + taken.ToString());
  pod.overruled = pod.overruled || taken.ok();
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
    world_.Reject(pod, time, /*outwards=*/!step.HasWord("in"), /*pod_closes=*/false);
  } else if (step.name() == "reject") {
    world_.Trace(pod.name, "is behind a firewall that rejects");
    world_.Reject(pod, time, /*outwards=*/!step.HasWord("in"), step.HasWord("closes"));
  } else if (step.name() == "take") {
    world_.Trace(pod.name, "takes slots again");
    pod.Member().TakeSlots();
  } else if (!pod.IsAwake()) {
    result_.left_out.push_back(absl::StrCat(step.name(), ": ", pod.name, " is not awake"));
  } else if (step.name() == "bootstrap") {
    BootstrapRashly(pod);
  } else if (step.name() == "config") {
    app.configs.Change(pod, step.HasWord("if"));
  } else if (step.name() == "yield") {
    world_.Trace(pod.name, "yields");
    app.guards.OnYield(pod);
    pod.Member().YieldSlots();
  } else if (step.name() == "hang" && pod.worker != nullptr) {
    world_.Hang(pod, time);
  } else if (step.name() == "hang") {
    result_.left_out.emplace_back(
        "hang: only pods with a worker or with state=on have an executor");
  } else if (step.name() == "hold" && pod.worker == nullptr) {
    app.guards.HoldEnds(pod, time);
  } else if (step.name() == "hold") {
    result_.left_out.emplace_back("hold: a user's workers take their own guards");
  } else {
    world_.Trace(pod.name, "is paused");
    pod.machine->Pause();
    world_.Trouble(pod, time);
    world_.After(time, [&pod] {
      if (!pod.frozen) pod.machine->Resume();
    });
  }
}

// --- The end -----------------------------------------------------------------------------------

bool PodRun::IsOver(Application& app) {
  Orchestrator& orchestrator = app.orchestrator;
  const bool unused = app.number != 0 && orchestrator.replicas() == 0;
  if (const int least = std::max(1, setup_.expect); !unused && orchestrator.replicas() < least)
    orchestrator.Scale(least, Orchestrator::kGrace);
  if (!orchestrator.IsDone()) return false;
  if (unused) return true;
  const auto replace_all = [&] {
    world_.Trace("", "# all pods are replaced");
    app.stops.ExcuseNoMore();
    const int unavailable = world_.rng().Chance(500) ? 0 : orchestrator.replicas();
    orchestrator.RollOut({.unavailable = unavailable}, Orchestrator::kGrace);
    return false;
  };
  if (app.stops.stopped()) return replace_all();
  // Yields do not count here, because pods that all yield are at rest without slots.
  const absl::Duration calm =
      world_.now() - std::max({world_.CalmSince(app.number), world_.NameIsTrueSince(app.number),
                               app.row.well_since(), last_step_});
  if (calm < 2 * world_.node_timeout()) return false;
  // All slots must move that have no endless guard, and the others when those guards end.
  const std::vector<Pod*>& pods = world_.Living(app.number);
  const int pinned = app.guards.CountEndless(pods);
  const std::string why =
      pinned > 0 ? app.shares.WhyUneven(pods, pinned) : stage_.WhyNotAtRest(app, pods, calm);
  if (pinned > 0 && why.empty() && calm > 2 * setup_.release_timeout) {
    world_.Trace("", "# the endless guards end");
    app.guards.EndAll();
    last_step_ = world_.now();
  }
  // A member that has lost its slots often gets none for sixteen node timeouts.
  const absl::Duration limit =
      2 * LivenessChecker::kBound + 16 * world_.node_timeout() +
      std::max(setup_.release_timeout - GrantHandlers().release_timeout, absl::ZeroDuration());
  if (!why.empty() && calm > limit) {
    // While all pods yield, no slot is expected to have an owner, so a stop shows only here.
    if (app.owners.unowned() > 0 && app.stops.ExcuseStop()) return replace_all();
    world_.Break("comes-to-rest",
                 absl::StrCat(why, ", ", absl::FormatDuration(limit), " after the last fault"));
  }
  return why.empty() && pinned == 0;
}

// Requests end some time after the last step, because their load could keep slots moving.
void PodRun::Play(const std::vector<FaultScript::Step>& steps) {
  apps_[0].orchestrator.Scale(setup_.replicas, Orchestrator::kGrace);
  for (const FaultScript::Step& step : steps) {
    world_.After(step.at, [this, &step] { Begin(step); });
    last_step_ = std::max(last_step_, Instant{step.at});
  }
  for (bool over = false, ended = false; !over && !stage_.broken();) {
    if (world_.now() < last_step_ + LivenessChecker::kBound) {
      if (clients_.between_turns) clients_.between_turns();
    } else if (!std::exchange(ended, true) && clients_.at_end) {
      clients_.at_end();
    }
    stage_.FinishTurn();
    over = world_.now() > last_step_ &&
           std::ranges::count_if(apps_, std::bind_front(&PodRun::IsOver, this)) == kApplications;
  }
  if (!stage_.broken()) {
    for (Application& app : apps_) app.configs.CheckKept();
  }
  result_.healing_bound = LivenessChecker::kBound;
  result_.length = world_.now().since_origin;
}

}  // namespace

void PlaySteps(PodStage& stage, const std::vector<FaultScript::Step>& steps,
               const PodClients& clients) {
  PodRun(stage, clients).Play(steps);
}

const std::vector<std::string>& PodRules() {
  static const auto* const rules = new std::vector<std::string>{"applications-stay-apart",
                                                                "arbiter-is-used-well",
                                                                "comes-to-rest",
                                                                "config-agrees",
                                                                "config-is-kept",
                                                                "foreign-value-stays",
                                                                "grants-end-once",
                                                                "groups-merge",
                                                                "guards-are-awaited",
                                                                "guards-have-tokens",
                                                                "members-run",
                                                                "messages-count-once",
                                                                "moves-go-on",
                                                                "one-clock-is-outvoted",
                                                                "one-owner",
                                                                "partitions-are-whole",
                                                                "release-first",
                                                                "script",
                                                                "slots-are-owned",
                                                                "state-is-current",
                                                                "state-is-kept",
                                                                "tokens-grow"};
  return *rules;
}

RunResult RefusedPodRun(absl::string_view why) {
  RunResult refused;
  refused.violations.push_back({"script", std::string(why)});
  return refused;
}

RunResult RunPods(const FaultScript& script, bool trace) {
  const absl::StatusOr<PodSetup> setup = CheckPodScript(script);
  if (!setup.ok()) return RefusedPodRun(setup.status().message());
  const auto stage = std::make_unique<PodStage>(*setup, trace);
  PlaySteps(*stage, script.steps);
  return stage->result();
}

}  // namespace clusterkit::sim
