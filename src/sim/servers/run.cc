// One run of servers: any faults, then a healed majority, then the checks of all that has happened.

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "sim/ballast.h"
#include "sim/servers/errands.h"
#include "sim/servers/registers.h"
#include "sim/servers/rest.h"

namespace clusterkit::sim {
namespace {

constexpr absl::Duration kWatchEvery = absl::Milliseconds(100);
// The longest that a caller waits between its calls: amid faults, and while they stay as they are.
constexpr absl::Duration kBusyThinking = absl::Milliseconds(400), kIdleThinking = absl::Seconds(3);

class ServerRun {
 public:
  ServerRun(ServerSetup setup, SimulatedService service, bool trace);
  RunResult Judge(const std::vector<FaultScript::Step>& steps);

 private:
  std::vector<Name> SeedsOfClients() const;
  void Join();
  void Watch();
  void WatchTimes();
  void OnMoment(const RecordWatch::Moment& moment);
  void Begin(const std::string& line);
  void MoveSlot(const Name& name);
  // The steps that advance the cluster themselves.
  void Attend(const Command& step);
  void HealMajority(const std::vector<Name>& wanted);
  void KeepWithinPromise(std::set<Name>& broken);
  void EndAmbushes();
  void EndOrders();
  void HealAll();
  void CheckAtEnd();
  // Each returns false, with a violation, if its time is up or any rule is broken.
  bool AwaitBacklog();
  bool AwaitAnswers(const char* when);
  bool Await(const char* rule, absl::Duration limit, const std::function<std::string()>& why_not);
  void NotePause();

  const ServerSetup setup_;
  const SimulatedService service_;
  const absl::Duration bound_ = ServingBound(setup_.options.node);
  RunResult result_;
  Violations& violations_ = result_.violations;
  Checkers checkers_;
  Deployment all_;
  Cluster& cluster_ = all_.cluster;
  RecordWatch record_{all_, violations_, [this](const auto& moment) { OnMoment(moment); }};
  Allowance allowance_{all_, record_};
  Faults faults_{all_, allowance_};
  Load load_{all_, record_, service_, SeedsOfClients(), violations_};
  Errands errands_{all_, setup_, allowance_, faults_, load_, violations_};
  std::vector<Ambush> ambushes_;
  std::deque<Command> waiting_;  // For Attend().
  std::optional<int> terms_at_measure_;
  bool ends_pause_ = false, healing_ = false;
};

ServerRun::ServerRun(ServerSetup setup, SimulatedService service, bool trace)
    : setup_(std::move(setup)),
      service_(std::move(service)),
      all_(setup_.seed, service_.machines, setup_.on_disk,
           trace ? [this](const std::string& line) { result_.trace += line; }
                 : std::function<void(const std::string&)>()) {
  checkers_.Attach(cluster_);
  cluster_.SetThorough(setup_.seed % 8 == 1);
  cluster_.SetDefaultFaults(setup_.links);
  cluster_.SetNewClocks([this](const Name& /*name*/) {
    const auto drift =
        static_cast<int64_t>(all_.rng.Below(2 * setup_.drift_ppm + 1)) - setup_.drift_ppm;
    return Cluster::ClockSetting{absl::ZeroDuration(), drift};
  });
  cluster_.AddFrameSink([this](const Cluster::TracedFrame& frame) {
    const auto at = static_cast<uint64_t>(absl::ToInt64Nanoseconds(frame.at.since_origin));
    result_.digest = (result_.digest ^ at ^ frame.bytes << 44) * 0x100000001b3;
    return true;
  });
  faults_.on_old_disk = [this](const Name& name) {
    checkers_.AfterAction(Command::Parse("restore " + name));
  };
  if (setup_.fast_reads) load_.ReadFast();
}

std::vector<Name> ServerRun::SeedsOfClients() const {
  std::vector<Name> seeds;
  while (std::ssize(seeds) < setup_.nodes) seeds.push_back(absl::StrCat("n", seeds.size()));
  return seeds;
}

void ServerRun::Join() {
  const auto number = static_cast<int>(cluster_.names().size());
  if (number == 10) return;
  const absl::Status added =
      all_.Add(absl::StrCat("n", number), setup_.OptionsOf(number), [this](Site& site) {
        site.volume.sync_threads = setup_.sync_threads;
        site.volume.apply_threads = setup_.apply_threads;
      });
  if (!added.ok()) violations_.push_back({"script", std::string(added.message())});
}

void ServerRun::Watch() {
  all_.After(kWatchEvery, [this] { Watch(); });
  for (const Name& name : cluster_.names()) {
    const record::Departed* departed =
        record_.newest() ? record_.newest()->content->FindDeparted(cluster_.IdOf(name)) : nullptr;
    if (departed != nullptr && !departed->retired && cluster_.DiskOf(name)) faults_.Abandon(name);
  }
  WatchTimes();
  faults_.Supervise();
  allowance_.Watch(faults_.calm());
  // The voters may have had no majority when the pause was ended.
  if (ends_pause_ && record_.newest() != nullptr && record_.newest()->content->paused) EndOrders();
}

void ServerRun::WatchTimes() {
  for (const Name& name : cluster_.names()) {
    const absl::Duration lead = all_.site(name).faults.latest_record - all_.WallClock();
    if (faults_.wrong_clocks() > 1 || lead < absl::Seconds(2)) continue;
    violations_.push_back({"time-is-agreed", absl::StrCat(name, " has applied a record that is ",
                                                          absl::FormatDuration(lead), " ahead")});
  }
}

void ServerRun::OnMoment(const RecordWatch::Moment& moment) {
  const auto ambush = std::ranges::find(ambushes_, moment.name, &Ambush::moment);
  if (ambush == ambushes_.end() || moment.node.empty() || moment.other.empty()) return;
  all_.After(ambush->delay,
             [this, line = absl::StrReplaceAll(
                        ambush->action, {{"$node", moment.node}, {"$other", moment.other}})] {
               Begin(line);
             });
  ambushes_.erase(ambush);
}

void ServerRun::Begin(const std::string& line) {
  if (Command::Parse(line).name() == "on") {
    all_.Trace("", "# " + line);
    return ambushes_.push_back(*Ambush::Parse(line));
  }
  const Name controller = record_.Controller();
  const std::string named =
      absl::StrReplaceAll(line, {{"$controller", controller.empty() ? "n0" : controller}});
  all_.Trace("", "# " + named);
  Command step = Command::Parse(named);
  const std::string& what = step.name();
  const auto is_missing = [this](const std::string& word) {
    return word.size() == 2 && word[0] == 'n' && !all_.Has(word);
  };
  if (what != "heal-majority" && std::ranges::any_of(step.words(), is_missing))
    return all_.LeaveOut(named, "a node has not joined yet");
  if (what == "ctl" || what == "measure" || what == "disaster" || what == "heal-majority") {
    if (what == "heal-majority")
      std::erase_if(waiting_, [](const Command& one) { return one.name() == "ctl"; });
    waiting_.push_back(std::move(step));
  } else if (what == "heal") {
    faults_.HealAllBut({});
  } else if (what == "join") {
    Join();
  } else if (what == "write") {
    load_.WriteToAllShards();
  } else if (what == "bad-requests") {
    load_.CallBadly();
  } else if (what == "burst") {
    load_.Burst();
  } else if (what == "mass-expiry") {
    load_.OpenSessions();
  } else if (what == "move") {
    MoveSlot(step.words()[0]);
  } else if (what == "fill") {
    const SlotSet slots = ParseSlots(step.words()[0]).value_or(SlotSet());
    const int64_t most = (int64_t{1} << 26) / std::max(slots.Count(), 1);
    const auto bytes = static_cast<uint64_t>(std::min(step.Number("bytes", 1).value_or(1), most));
    slots.ForEach([&](SlotId slot) { load_.Fill(slot, bytes); });
  } else if (healing_) {
    all_.LeaveOut(named, "a majority is healed");
  } else {
    faults_.Strike(step);
    if (faults_.filled_disks()) load_.ExpectFullDisks();
  }
}

// With one shard in each process only the program moves slots. Some of these have counts.
void ServerRun::MoveSlot(const Name& name) {
  if (!all_.Serves(name) || cluster_.Paused(name)) return;
  const std::shared_ptr<const ClusterView> view = cluster_.node(name).view();
  const std::vector<const NodeView*>& owners = view->slot_owners();
  SlotSet slots;
  for (const SlotId slot : load_.UsedSlots()) {
    if (view->OwnerOf(slot) == &view->self() && all_.rng.Chance(300)) slots.Add(slot);
  }
  if (!owners.empty())
    all_.service(name).MoveSlots(slots, owners[all_.rng.Below(owners.size())]->id).IgnoreError();
}

bool ServerRun::Await(const char* rule, absl::Duration limit,
                      const std::function<std::string()>& why_not) {
  for (const Instant end = cluster_.now() + limit; violations_.empty();
       cluster_.Advance(kWatchEvery / 2)) {
    const std::string why = why_not();
    if (why.empty()) return true;
    if (cluster_.now() >= end)
      violations_.push_back({rule, absl::StrCat(why, ", after ", absl::FormatDuration(limit))});
  }
  return false;
}

// Overload may slow calls down: with a tiny log, a slow replica takes one write in each round trip.
// So the rest of a burst has to keep moving, and the other calls are timed from its end.
bool ServerRun::AwaitBacklog() {
  while (const int before = load_.backlog()) {
    if (!Await("serves", bound_,
               [&] { return load_.backlog() < before ? "" : "no call of a burst is answered"; }))
      return false;
    load_.BeginMeasure();
  }
  return true;
}

bool ServerRun::AwaitAnswers(const char* when) {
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
  ends_pause_ = false;
  if (step.name() == "ctl") return errands_.RunCommand(step);
  if (step.name() == "heal-majority") {
    healing_ = true;
    HealMajority(step.words());
    healing_ = false;
    return;
  }
  if (step.name() == "disaster") {
    HealAll();
    load_.Run(kBusyThinking);
    if (Await("heals", bound_,
              [this] { return allowance_.Steady() ? "" : "the cluster is not steady"; }))
      errands_.Disaster(step);
    return;
  }
  load_.WriteToAllShards();
  if (!AwaitAnswers("before the measurement")) return;
  load_.BeginMeasure();
  terms_at_measure_ = record_.terms();
  load_.Run(kBusyThinking);
}

// The watch outlasts each lease, and each timeout of a link. If pauses are measured, and in one
// other run of sixteen, it also outlasts the time for which placement shuns a broken node.
void ServerRun::HealMajority(const std::vector<Name>& wanted) {
  EndAmbushes();
  std::vector<Name> present = wanted;
  std::erase_if(present,
                [this](const Name& name) { return !all_.Has(name) || faults_.gone(name); });
  std::set<Name> broken = allowance_.MayStayBroken(present, faults_.Down(), record_.Possible());
  all_.Trace("", "# the faults stay at: " + absl::StrJoin(broken, " "));
  faults_.HealAllBut(broken);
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
  const std::vector<record::VersionPtr> at_healing = record_.Possible();
  const auto allowed = [&] {
    return allowance_.MayStayBroken({broken.begin(), broken.end()}, faults_.Down(),
                                    allowance_.WithLateSets(at_healing));
  };
  load_.Stop();
  for (const absl::Duration wait : {absl::Seconds(1), bound_ / 2}) {
    for (const Instant end = cluster_.now() + wait; !load_.idle() && cluster_.now() < end;)
      cluster_.Advance(kWatchEvery / 2);
    if (load_.idle() || allowed() == broken) return;
  }
  broken = allowed();
  all_.Trace("", "# the faults stay only at: " + absl::StrJoin(broken, " "));
  faults_.HealAllBut(broken);
  load_.BeginMeasure();
}

void ServerRun::EndAmbushes() {
  for (const Ambush& ambush : std::exchange(ambushes_, {}))
    all_.LeaveOut(ambush.action, "its moment has not come");
}

// A pause of placement holds repairs up for as long as the operator wants.
void ServerRun::EndOrders() {
  ends_pause_ = true;
  for (const Name& name : all_.Running()) {
    cluster_.After(name, absl::ZeroDuration(), [this, name] {
      all_.service(name).PauseCluster(false);
      all_.service(name).YieldPrimaries(false);
    });
  }
}

void ServerRun::HealAll() {
  EndAmbushes();
  all_.Trace("", "# all faults end");
  faults_.HealAllBut({});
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
  Await("data-ends", bound_,
        [this, slots = load_.UsedSlots()] { return WhySessionsStay(all_, slots); });
}

RunResult ServerRun::Judge(const std::vector<FaultScript::Step>& steps) {
  for (int number = 0; number < setup_.nodes; ++number) Join();
  Watch();
  // A client that calls all the time while nothing is founded would only cost time.
  all_.After(setup_.options.node.HandshakeTimeout() - absl::Seconds(1),
             [this] { load_.Run(kBusyThinking); });
  size_t left = steps.size();
  for (const FaultScript::Step& step : steps) {
    all_.After(step.at, [&] {
      --left;
      Begin(step.line);
    });
  }
  const Instant founded{setup_.options.node.HandshakeTimeout()};
  while (violations_.empty() && (left > 0 || !waiting_.empty() || cluster_.now() < founded)) {
    if (waiting_.empty()) {
      cluster_.Advance(absl::Milliseconds(10));
      continue;
    }
    const Command step = std::move(waiting_.front());
    waiting_.pop_front();
    Attend(step);
  }
  if (violations_.empty()) CheckAtEnd();
  load_.CheckHistories();
  for (const Name& name : cluster_.names()) {
    if (absl::StrContains(all_.site(name).notices,
                          absl::StrCat("node restarted: ", WithBallast::kBadRequest)))
      violations_.push_back({"errors-stay", name + " has given up for a bad request"});
  }
  std::ranges::copy(checkers_.violations(), std::back_inserter(violations_));
  violations_.resize(std::min<size_t>(violations_.size(), 20));
  for (const Checker* checker : checkers_.all())
    result_.excuses.insert(checker->excuses().begin(), checker->excuses().end());
  result_.left_out = all_.left_out;
  result_.writes.acknowledged = load_.answered();
  result_.healing_bound = bound_;
  result_.length = cluster_.now().since_origin;
  result_.nodes = cluster_.names().size();
  result_.frames = cluster_.frames_sent();
  return result_;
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
  return std::make_unique<ServerRun>(*std::move(setup), std::move(service), options.trace)
      ->Judge(script.steps);
}

}  // namespace clusterkit::sim
