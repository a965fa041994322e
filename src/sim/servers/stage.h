// What the runs of services and of groups share: machines, faults, watchers and the steps of a
// script.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_STAGE_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_STAGE_H_

#include <deque>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "sim/servers/faults.h"
#include "sim/servers/grant_checker.h"

namespace clusterkit::sim {

class Stage {
 public:
  Stage(const Stage&) = delete;
  Stage& operator=(const Stage&) = delete;

 protected:
  static constexpr absl::Duration kWatchEvery = absl::Milliseconds(100);

  Stage(ServerSetup setup, MakeMachines machines, bool trace);
  virtual ~Stage() = default;

  // Starts the machines, and returns when all steps are over or a rule is broken.
  void Play(const std::vector<FaultScript::Step>& steps);
  RunResult Result();

  // Each of these has a form that fits, and names only machines that exist. Act() is called within
  // the cluster's turn, and returns false for a fault. Attend() may advance the cluster.
  virtual bool Act(const Command& step) = 0;
  virtual void Attend(const Command& step) = 0;
  virtual void OnWatch() = 0;  // Every kWatchEvery.
  virtual void OnStart() {}    // Before the first step.
  // Before the first process of a machine.
  virtual void Prepare(const Name& /*name*/, Site& /*site*/) {}

  void Strike(const Command& step);
  // Ends all faults but at as many of `wanted` as the promises allow, and returns those.
  std::set<Name> HealMajority(std::vector<Name> wanted);
  void EndAmbushes();
  // Returns false, with a violation, if the time is up or any rule is broken.
  bool Await(const char* rule, absl::Duration limit, const std::function<std::string()>& why_not);

  const ServerSetup setup_;
  const absl::Duration bound_ = ServingBound(setup_.options.node);
  RunResult result_;
  Violations& violations_ = result_.violations;
  Deployment all_;
  Cluster& cluster_ = all_.cluster;
  MetadataChecker record_{all_, violations_, [this](const auto& moment) { OnMoment(moment); }};
  Allowance allowance_{all_, record_};
  Faults faults_{all_, allowance_};
  GrantChecker grants_{all_, setup_, violations_};
  bool healing_ = false;  // New faults are left out.

 private:
  void Join();
  void Watch();
  void OrderBootstrap();
  void OnMoment(const MetadataChecker::Moment& moment);
  void Begin(const std::string& line);

  std::vector<Ambush> ambushes_;
  int healings_ = 0;  // Calls of EndAmbushes(), each of which also cancels the delayed faults.
  std::deque<Command> waiting_;  // For Attend().
  bool one_stopped_ = false;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_STAGE_H_
