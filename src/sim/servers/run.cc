// One run of servers: any faults, then a healed majority, then the checks of all that has happened.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "base/status_macros.h"
#include "clusterkit/service/service.h"
#include "process/core/settings.h"
#include "service/storage/slot_pieces.h"
#include "sim/ballast.h"
#include "sim/checkers/checkers.h"
#include "sim/servers/errands.h"
#include "sim/servers/faults.h"
#include "sim/servers/load.h"
#include "sim/servers/registers.h"
#include "sim/servers/rest.h"
#include "sim/servers/stage.h"
#include "sim/servers/volume.h"

namespace clusterkit::sim {

// Checks the times that the leaders of a run give to their records (`time-is-agreed`).
class TimeChecker {
 public:
  // All arguments outlive this.
  TimeChecker(const Deployment& all, const Faults& faults, Violations& violations)
      : all_(all), faults_(faults), violations_(violations) {}

  // A state machine at that machine applies a record with this time.
  void OnApply(const Name& name, absl::Time time);

 private:
  const Deployment& all_;
  const Faults& faults_;
  Violations& violations_;
  std::set<absl::Time> seen_;
};

// A leader applies a record as it gives it its time. Other copies may do so much later.
void TimeChecker::OnApply(const Name& name, absl::Time time) {
  if (time == absl::UnixEpoch() || !seen_.insert(time).second || faults_.wrong_clocks() > 1) return;
  const absl::Duration lead = time - all_.WallClock();
  // Of two clocks that differ from the start the earlier one counts, even if it is the wrong one.
  if (lead < absl::ZeroDuration() && faults_.clock_was_behind()) return;
  if (absl::AbsDuration(lead) < absl::Seconds(faults_.wrong_clocks() == 0 ? 1 : 2)) return;
  violations_.push_back(
      {"time-is-agreed", absl::StrCat(name, " has applied a record that is ",
                                      absl::FormatDuration(absl::AbsDuration(lead)),
                                      lead < absl::ZeroDuration() ? " behind" : " ahead")});
}

// The backups with which the servers of a run can be started.
class Backups {
 public:
  // `make` outlives this object and its results.
  Backups(const MakeMachines& make, uint64_t bytes) : make_(make), bytes_(bytes) {}

  // In "right", each of Load::UsualSlots() has that many bytes of ballast. In "other" each has half
  // as many, which the clients notice. "none" is no backup.
  InitialData Named(std::string_view name) const;

 private:
  const MakeMachines& make_;
  const uint64_t bytes_;
};

InitialData Backups::Named(std::string_view name) const {
  if (name == "none") return {};
  const uint64_t bytes = name == "right" ? bytes_ : bytes_ / 2;
  const std::shared_ptr<StateMachine> saved = OpenFresh(make_, ShardId());
  for (const SlotId slot : Load::UsualSlots())
    saved->Apply({slot, WithBallast::Record(bytes, 0), {}}).IgnoreError();
  const auto pieces = [saved](SlotId slot) -> StateMachine::Pieces {
    return [saved, next = saved->Copy(slot)]() mutable -> absl::StatusOr<std::string> {
      CLUSTERKIT_ASSIGN_OR_RETURN(std::string piece, next());
      if (!piece.empty()) piece += kEndsData;
      return piece;
    };
  };
  return {.id = bytes, .pieces = pieces};
}

namespace {

// The longest that a caller waits between its calls: amid faults, and while they stay as they are.
constexpr absl::Duration kBusyThinking = absl::Milliseconds(400), kIdleThinking = absl::Seconds(3);
// How long a leader may go on taking a disk for full that has room again.
constexpr absl::Duration kNewsOfSpace = absl::Seconds(2);
// The longest that a call takes on the drawn links if no node holds it up.
constexpr absl::Duration kFastCall = absl::Milliseconds(100);

class ServerRun final : private Stage {
 public:
  ServerRun(ServerSetup setup, SimulatedService service, bool trace);
  RunResult Judge(const std::vector<FaultScript::Step>& steps);

 private:
  bool Act(const Command& step) override;
  void Attend(const Command& step) override;
  void OnWatch() override;
  void OnStart() override;
  void Prepare(const Name& name, Site& site) override;

  std::vector<Name> SeedsOfClients() const;
  void GiveBackup(const Name& name, const std::string& which);
  void ReplaceLostSeeds(const Name& name);
  void WatchSpace();
  void ExpectSpeed(const Name& slow, absl::Duration length);
  void WatchVerdicts();
  void Flood(const Command& step);
  void ServeWithMajority(const std::vector<Name>& wanted);
  void KeepWithinPromise(std::set<Name>& broken);
  void AllowForSetsOfDownPrimaries(const std::set<Name>& broken, const std::set<Name>& down,
                                   const std::vector<metadata::VersionPtr>& at_healing);
  void EndOrders();
  void HealAll();
  void CheckAtEnd();
  // Each returns false, with a violation, if its time is up or any rule is broken.
  bool AwaitBacklog();
  bool AwaitAnswers(const char* when);
  void NotePause();

  const SimulatedService service_;
  const Backups backups_{all_.make(), setup_.restored_bytes};
  TimeChecker times_{all_, faults_, violations_};
  Checkers checkers_;
  Load load_{all_, record_, service_, SeedsOfClients(), violations_};
  Errands errands_{all_, setup_, allowance_, faults_, load_, violations_};
  std::optional<int> terms_at_measure_;
  size_t faults_at_measure_ = 0;
  Instant blameless_until_ = Instant::InfinitePast();
  bool ends_pause_ = false, ends_handovers_ = false;
};

ServerRun::ServerRun(ServerSetup setup, SimulatedService service, bool trace)
    : Stage(std::move(setup), service.machines, trace), service_(std::move(service)) {
  checkers_.Attach(cluster_);
  cluster_.AddRecordSink([this](const Name& /*name*/, const RecordEvent& event) {
    if (cluster_.now() < blameless_until_ && absl::StrContains(event.text, "makes no progress"))
      violations_.push_back({"no-needless-verdict", event.text});
  });
  faults_.on_old_disk = [this](const Name& name) {
    checkers_.AfterAction(Command::Parse("restore " + name));
  };
  faults_.on_full_disk = [this] { WatchSpace(); };
  if (setup_.options.service.max_remembered_bytes < ServiceOptions().max_remembered_bytes)
    load_.ExpectForgetting();
  if (setup_.restored_bytes > 0) load_.ExpectRestored(setup_.restored_bytes);
  if (setup_.fast_reads) load_.ReadFast();
  if (setup_.all_reads) load_.UseAllReads();
  if (setup_.all_reads) all_.on_committed = std::bind_front(&Load::OnCommitted, &load_);
}

std::vector<Name> ServerRun::SeedsOfClients() const {
  std::vector<Name> seeds;
  while (std::ssize(seeds) < setup_.nodes) seeds.push_back(absl::StrCat("n", seeds.size()));
  return seeds;
}

void ServerRun::OnWatch() {
  for (const Name& name : cluster_.names()) {
    const metadata::Departed* departed =
        record_.newest() ? record_.newest()->content->FindDeparted(cluster_.IdOf(name)) : nullptr;
    if (departed != nullptr && !departed->retired && cluster_.DiskOf(name)) faults_.Abandon(name);
    ReplaceLostSeeds(name);
  }
  if (faults_.wrong_clocks() > 0) load_.ExpectForgetting();
  WatchSpace();
  WatchVerdicts();
  faults_.Supervise();
  allowance_.Watch(faults_.calm());
  // The voters may have had no majority when the pause was ended.
  if (ends_pause_ && record_.newest() != nullptr && record_.newest()->content->paused) EndOrders();
}

// A new node cannot find its cluster if all of its seeds are gone for good, or if it is
// its own only seed. Once its log asks for it, the operator restarts it with the members as seeds.
void ServerRun::ReplaceLostSeeds(const Name& name) {
  Site& site = all_.site(name);
  std::vector<Endpoint>& seeds = site.options.seeds;
  const auto is_gone = [&](const Endpoint& seed) {
    return faults_.gone(seed.host) || seed.host == name;
  };
  const auto has_record = [this](const Name& one) {
    return cluster_.node(one).view()->record() != nullptr;
  };
  if (!std::ranges::all_of(seeds, is_gone) || !faults_.calm() || !all_.Serves(name) ||
      has_record(name) || !absl::StrContains(site.notices, "seeds"))
    return;
  std::vector<Endpoint> members;
  for (const Name& other : all_.Running()) {
    if (has_record(other)) members.push_back({other, site.options.port});
  }
  if (members.empty()) return;
  seeds = std::move(members);
  all_.Trace(name, "# is restarted with the members as its seeds");
  cluster_.Crash(name, /*lose_unsynced=*/false);
}

void ServerRun::Prepare(const Name& name, Site& site) {
  site.volume.on_apply = std::bind_front(&TimeChecker::OnApply, &times_, name);
  if (setup_.restored_bytes > 0) site.options.service.initial_data = backups_.Named("right");
}

// Until a shard is under way, nodes that are given another backup found another cluster with it.
void ServerRun::GiveBackup(const Name& name, const std::string& which) {
  const auto has_begun = [](const metadata::Content& content) {
    return !content.hosted.empty() || std::ranges::any_of(content.shards, [](const auto& shard) {
      return shard.elected_copy != 0;
    });
  };
  const bool binds = record_.newest() != nullptr && has_begun(*record_.newest()->content);
  // Without its data on disk, a process may have to outlive the step that would restart it.
  if (which != "right" && (!binds || !setup_.on_disk))
    return all_.LeaveOut("give-backup " + name, "the restore has not begun, or is in memory");
  all_.site(name).options.service.initial_data = backups_.Named(which);
}

// A full disk alone stops no write of a cluster that has a copy to spare.
void ServerRun::WatchSpace() {
  if (terms_at_measure_ && faults_.count() == faults_at_measure_ + 1 &&
      std::min(setup_.nodes, SeedsOf(setup_.options).copies) > setup_.options.node.min_copies)
    return;
  const auto is_full = [this](const Name& name) { return all_.site(name).faults.disk_full; };
  if (std::ranges::any_of(cluster_.names(), is_full))
    load_.ExpectFullDisks(cluster_.now() + kNewsOfSpace);
}

bool ServerRun::Act(const Command& step) {
  const std::string& what = step.name();
  if (what == "write") {
    load_.WriteToAllShards();
  } else if (what == "bad-requests") {
    load_.CallBadly();
  } else if (what == "burst") {
    load_.Burst();
  } else if (what == "flood") {
    Flood(step);
  } else if (what == "blameless") {
    blameless_until_ = cluster_.now() + step.Time("for", {}).value_or(absl::ZeroDuration());
  } else if (what == "mass-expiry") {
    load_.OpenSessions();
  } else if (what == "fast") {
    ExpectSpeed(step.words()[0], step.Time("for", {}).value_or(absl::ZeroDuration()));
  } else if (what == "give-backup") {
    GiveBackup(step.words()[0], step.words()[1]);
  } else if (what == "fill") {
    const SlotSet slots = ParseSlots(step.words()[0]).value_or(SlotSet());
    const int64_t most = (int64_t{1} << 26) / std::max(slots.Count(), 1);
    const auto bytes = static_cast<uint64_t>(std::min(step.Number("bytes", 1).value_or(1), most));
    slots.ForEach([&](SlotId slot) { load_.Fill(slot, bytes); });
  } else {
    return false;
  }
  return true;
}

void ServerRun::Flood(const Command& step) {
  constexpr int64_t kMostCallers = 1000;
  const auto time = [&](const char* key) {
    return step.Time(key, {}).value_or(absl::ZeroDuration());
  };
  for (auto left = std::min(step.Number("callers", 1).value_or(1), kMostCallers); left > 0; --left)
    load_.Flood(step.Number("slots", 1).value_or(1), time("think"), cluster_.now() + time("for"));
}

void ServerRun::WatchVerdicts() {
  if (cluster_.now() >= blameless_until_ || record_.newest() == nullptr) return;
  for (const metadata::SlowNode& slow : record_.newest()->content->slow) {
    if (slow.wait > absl::ZeroDuration())
      violations_.push_back({"no-needless-verdict", all_.MachineOf(slow.node) + " is called slow"});
  }
}

// Although that node stays slow, no call waits for it, and no other node is set aside.
void ServerRun::ExpectSpeed(const Name& slow, absl::Duration length) {
  NotePause();
  all_.After(length, [this, slow] {
    if (record_.newest() == nullptr) return;
    for (const Name& name : cluster_.names()) {
      if (name != slow && record_.newest()->content->IsOnProbation(cluster_.IdOf(name)))
        violations_.push_back({"only-slow-nodes-go", name + " is set aside"});
    }
    const auto [longest, slot] = load_.LongestWait();
    if (longest > std::max(setup_.options.service.placement.slow_after, kFastCall))
      violations_.push_back(
          {"latency-returns", absl::StrCat("a call for slot ", slot.value, " has waited for ",
                                           absl::FormatDuration(longest))});
  });
}

// Overload may slow calls down: with a tiny log, a slow replica takes one write in each round trip.
// So the rest of a burst has to keep moving, and the other calls are timed from its end.
bool ServerRun::AwaitBacklog() {
  load_.EndFloods();
  while (const int before = load_.backlog()) {
    const auto why_not = [&]() -> std::string {
      if (load_.backlog() < before) return "";
      return absl::StrCat("no call of a burst is answered, and that for slot ",
                          load_.LongestWait().second.value, " has waited longest");
    };
    if (!Await("serves", bound_, why_not)) return false;
    load_.BeginMeasure();
  }
  return true;
}

bool ServerRun::AwaitAnswers(const char* when) {
  load_.EndFloods();
  load_.Stop();
  return Await("serves", bound_, [&] {
    return load_.idle()
               ? ""
               : absl::StrCat("slot ", load_.LongestWait().second.value, " does not answer ", when);
  });
}

void ServerRun::NotePause() {
  const auto [pause, slot] = load_.LongestWait();
  load_.BeginMeasure();
  if (!terms_at_measure_ || pause <= result_.longest_pause) return;
  result_.longest_pause = pause;
  if (pause > setup_.pause_limit)
    violations_.push_back(
        {"pause-is-short", absl::StrCat("a call for slot ", slot.value, " has waited for ",
                                        absl::FormatDuration(pause))});
}

void ServerRun::Attend(const Command& step) {
  ends_pause_ = ends_handovers_ = false;
  if (step.name() == "ctl" || step.name() == "disaster") grants_.OnFault();
  if (step.name() == "ctl") return errands_.RunCommand(step);
  if (step.name() == "heal-majority") {
    healing_ = true;
    ServeWithMajority(step.words());
    healing_ = false;
    return;
  }
  if (step.name() == "disaster") {
    healing_ = true;
    HealAll();
    load_.Run(kBusyThinking);
    // Steady() misses a node that has started since the last watch, which is no member yet.
    const bool steady = Await("heals", bound_, [this] {
      return allowance_.Steady() ? WhyNotWhole(all_) : "the cluster is not steady";
    });
    healing_ = false;
    if (steady) errands_.Disaster(step);
    return;
  }
  load_.WriteToAllShards();
  if (!AwaitAnswers("before the measurement")) return;
  load_.BeginMeasure();
  terms_at_measure_ = record_.terms();
  faults_at_measure_ = faults_.count();
  load_.Run(kBusyThinking);
}

// The watch outlasts each lease, and each timeout of a link. If pauses are measured, and in one
// other run of sixteen, it also outlasts the time for which placement shuns a broken node.
void ServerRun::ServeWithMajority(const std::vector<Name>& wanted) {
  std::set<Name> broken = HealMajority(wanted);
  EndOrders();
  NotePause();
  load_.WriteToAllShards();
  KeepWithinPromise(broken);
  if (!AwaitBacklog() || !AwaitAnswers("although a majority is healed")) return;
  const int terms = record_.terms();
  load_.Run(kIdleThinking);
  const absl::Duration watch = setup_.options.node.node_timeout + absl::Seconds(2);
  const int parts = terms_at_measure_ || setup_.seed / 2 % 16 == 1 ? 8 : 2;
  for (int part = 0; part < parts && violations_.empty(); ++part) {
    cluster_.Advance(watch / 2);
    load_.WriteToAllShards();
  }
  if (setup_.seed % 64 < 2) load_.ReadAllSlots();
  if (!AwaitAnswers("any more, although a majority is healed")) return;
  const auto [longest, slot] = load_.LongestWait();
  result_.healed_after = longest;
  if (longest > bound_)
    violations_.push_back({"serves", absl::StrCat("slot ", slot.value, " has answered only after ",
                                                  absl::FormatDuration(longest))});
  // Each broken node may lose the office once, and one election may be under way.
  if (record_.terms() - terms > std::ssize(broken) + 1)
    violations_.push_back({"controller-stays",
                           absl::StrCat("there were ", record_.terms() - terms,
                                        " new controllers while the faults stayed as they were")});
}

// A smaller in-sync set that a primary has asked for before the healing can be agreed just after
// it. If calls then stand still, and the healed nodes lack what the promise needs, more are healed.
void ServerRun::KeepWithinPromise(std::set<Name>& broken) {
  const std::vector<metadata::VersionPtr> at_healing = record_.Possible();
  const auto allowed = [&] {
    return allowance_.MayStayBroken({broken.begin(), broken.end()}, faults_.Down(),
                                    allowance_.WithLateSets(at_healing));
  };
  load_.Stop();
  const std::set<Name> down_at_healing = faults_.Down();
  for (const absl::Duration wait : {absl::Seconds(1), bound_ / 2}) {
    for (const Instant end = cluster_.now() + wait; !load_.idle() && cluster_.now() < end;)
      cluster_.Advance(kWatchEvery / 2);
    if (load_.idle()) return;
    if (allowed() == broken)
      return AllowForSetsOfDownPrimaries(broken, down_at_healing, at_healing);
  }
  broken = allowed();
  all_.Trace("", "# the faults stay only at: " + absl::StrJoin(broken, " "));
  faults_.HealAllBut(broken);
  load_.BeginMeasure();
}

// A new controller may agree to such a set later still. That set counts only if its primary was
// `down` at the healing, and so has asked before. The calls get no more time for it.
void ServerRun::AllowForSetsOfDownPrimaries(const std::set<Name>& broken,
                                            const std::set<Name>& down,
                                            const std::vector<metadata::VersionPtr>& at_healing) {
  all_.After(bound_ / 8, [this, broken, at_healing, down] {
    const auto allowed = [&](const std::vector<metadata::VersionPtr>& versions) {
      return allowance_.MayStayBroken({broken.begin(), broken.end()}, down, versions);
    };
    const std::set<Name> fewer = allowed(allowance_.WithLateSets(at_healing, &down));
    if (fewer == allowed(at_healing)) return;
    all_.Trace("", "# the faults stay only at: " + absl::StrJoin(fewer, " "));
    faults_.HealAllBut(fewer);
  });
}

// A pause of placement holds repairs up for as long as the operator wants. A node that was told to
// hand over must stop no slot, so that order stands until all faults end.
void ServerRun::EndOrders() {
  ends_pause_ = true;
  for (const Name& name : all_.Running()) {
    cluster_.After(name, absl::ZeroDuration(), [this, name] {
      all_.service(name).PauseCluster(false);
      if (ends_handovers_) all_.service(name).YieldPrimaries(false);
    });
  }
}

void ServerRun::HealAll() {
  EndAmbushes();
  all_.Trace("", "# all faults end");
  faults_.HealAllBut({});
  ends_handovers_ = true;
  EndOrders();
  load_.Run(kIdleThinking);
  Await("heals", 2 * bound_, [this] {
    return faults_.Down().size() > faults_.gone().size() ? "a node does not run"
                                                         : WhyNotWhole(all_);
  });
}

void ServerRun::CheckAtEnd() {
  HealAll();
  if (setup_.rests)
    Await("comes-to-rest",
          2 * bound_ + 16 * setup_.options.node.node_timeout +
              setup_.options.service.placement.replace_after,
          [this] { return WhyNotAtRest(all_); });
  ends_pause_ = false;
  if (violations_.empty()) errands_.RepeatFailedCommands(bound_);
  load_.WriteToAllShards();
  if (!AwaitAnswers("although all faults are over")) return;
  load_.ReadAllCounts();
  if (!AwaitAnswers("although all faults are over")) return;
  NotePause();
  // The controller may be the victim, and may be so again when it returns.
  if (terms_at_measure_ && record_.terms() - *terms_at_measure_ > 2)
    violations_.push_back({"controller-stays",
                           absl::StrCat("one fault has brought ",
                                        record_.terms() - *terms_at_measure_, " new controllers")});
  Await("copies-agree", bound_,
        [this, slots = load_.UsedSlots()] { return WhyCopiesDiffer(all_, slots); });
  Await("slots-are-owned", bound_, [this] {
    const std::optional<SlotId> slot = grants_.Unowned();
    return slot ? absl::StrCat("no leader has a token for slot ", slot->value) : "";
  });
  Await("data-ends", bound_,
        [this, slots = load_.UsedSlots()] { return WhySessionsStay(all_, slots); });
}

// A client that calls all the time while nothing is founded would only cost time.
void ServerRun::OnStart() {
  all_.After(setup_.options.node.HandshakeTimeout() - absl::Seconds(1),
             [this] { load_.Run(kBusyThinking); });
}

RunResult ServerRun::Judge(const std::vector<FaultScript::Step>& steps) {
  for (const FaultScript::Step& step : steps) {
    for (const char* word : {"crash", "stop", "reboot", "new-address", "fail", "old-disk"}) {
      if (step.line.contains(word)) allowance_.ExpectRestarts();
    }
  }
  Play(steps);
  if (violations_.empty()) CheckAtEnd();
  load_.CheckHistories();
  for (const Name& name : cluster_.names()) {
    if (absl::StrContains(all_.site(name).notices,
                          absl::StrCat("node restarted: ", WithBallast::kBadRequest)))
      violations_.push_back({"errors-stay", name + " has given up for a bad request"});
  }
  std::ranges::copy(checkers_.violations(), std::back_inserter(violations_));
  for (const Checker* checker : checkers_.all())
    result_.excuses.insert(checker->excuses().begin(), checker->excuses().end());
  result_.writes.acknowledged = load_.answered();
  return Result();
}

}  // namespace

RunResult RunServers(const FaultScript& script, const RunOptions& options) {
  SimulatedService service = options.service != nullptr ? *options.service : SimulatedService();
  if (!service.machines) UseRegisters(service);
  absl::StatusOr<ServerSetup> setup = ReadServerSetup(script.cluster, service.options);
  absl::Status status = setup.status();
  for (const FaultScript::Step& step : script.steps) status.Update(CheckServerStep(step.line));
  status.Update(CheckServerScript(script));
  status.Update(OpenFresh(service.machines, ShardId())->Restore({}, /*first=*/true));
  if (!status.ok()) {
    RunResult refused;
    refused.violations.push_back({"script", std::string(status.message())});
    return refused;
  }
  if (setup->group) return RunGroup(*std::move(setup), script.steps, options.trace);
  return std::make_unique<ServerRun>(*std::move(setup), std::move(service), options.trace)
      ->Judge(script.steps);
}

}  // namespace clusterkit::sim
