// The world of a run of pods, with its applications and all checkers.

#ifndef CLUSTERKIT_SRC_SIM_PODS_STAGE_H_
#define CLUSTERKIT_SRC_SIM_PODS_STAGE_H_

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "clusterkit/group_worker.h"
#include "sim/pods/arbiter_row.h"
#include "sim/pods/config_checker.h"
#include "sim/pods/guard_checker.h"
#include "sim/pods/liveness_checker.h"
#include "sim/pods/orchestrator.h"
#include "sim/pods/roster_checker.h"
#include "sim/pods/share_checker.h"
#include "sim/pods/state_checker.h"

namespace clusterkit::sim {

// A Deployment, its row, and the checkers of both.
struct Application {
  Application(PodWorld& world, int app, GroupChecker& groups);

  const int number;
  ArbiterRow row;
  OwnerChecker owners;
  ShareChecker shares;
  GuardChecker guards;
  RosterChecker rosters;
  ConfigChecker configs;
  StateChecker states;
  LivenessChecker stops;
  Orchestrator orchestrator;
};

class PodStage {
 public:
  static constexpr absl::Duration kTurn = absl::Milliseconds(100);
  using WorkerFactory = std::function<std::unique_ptr<GroupWorker>()>;

  // `workers` makes the user's worker for each process of the first application. It may be null.
  PodStage(PodSetup setup, bool trace, WorkerFactory workers = nullptr);
  ~PodStage() { world_.EndProcesses(); }  // Their handlers use the checkers and the workers.

  // The orchestrators act at the beginning of each turn, and the checkers look at its end. Both
  // functions return early when a rule is broken. REQUIRES: !advancing().
  void Advance(absl::Duration time);
  void FinishTurn();
  bool advancing() const { return advancing_; }
  bool broken() const { return !result_.violations.empty(); }

  Instant CalmSince(const Application& app) const;
  // Empty: these pods share the slots as they should, and know it. Nothing has been done to the
  // application for the time `calm`.
  std::string WhyNotAtRest(const Application& app, const std::vector<Pod*>& pods,
                           absl::Duration calm) const;

  PodWorld& world() { return world_; }
  RunResult& result() { return result_; }
  std::array<Application, kApplications>& apps() { return apps_; }

 private:
  std::unique_ptr<PodProcess> MakeProcess(Pod& pod);
  GroupWorker* MakeWorker(Pod& pod);
  void OrderBootstrap(const Application& app);
  void Probe();

  const PodSetup setup_;
  const WorkerFactory make_worker_;
  std::vector<std::unique_ptr<GroupWorker>> workers_;
  RunResult result_;
  PodWorld world_;
  GroupChecker groups_{world_};
  std::array<Application, kApplications> apps_{Application(world_, 0, groups_),
                                               Application(world_, 1, groups_)};
  Instant turn_ends_;
  bool advancing_ = false;
};

// What the users of the workers do while a script is played. All may be null.
struct PodClients {
  std::function<void()> between_turns;
  std::function<void()> at_end;  // Once, if the run outlasts the calls of `between_turns`.
  // The next request that can is to freeze for this time.
  std::function<void(absl::Duration)> freeze_request;
};

// Starts the first application, plays the steps, and waits for rest or a broken rule.
void PlaySteps(PodStage& stage, const std::vector<FaultScript::Step>& steps,
               const PodClients& clients = {});

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_PODS_STAGE_H_
