// One run: form, strike, calm down, judge.

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "clusterkit/describe.h"
#include "clusterkit/random.h"
#include "clusterkit/sim/campaign.h"
#include "clusterkit/sim/workload.h"
#include "sim/campaign/actions.h"
#include "sim/campaign/drill.h"
#include "sim/campaign/healing.h"
#include "sim/campaign/known_limits.h"
#include "sim/campaign/losses.h"
#include "sim/campaign/metadata_care.h"
#include "sim/campaign/setup.h"
#include "sim/campaign/sleeps.h"
#include "sim/campaign/strikes.h"
#include "sim/checkers/checkers.h"
#include "sim/data_plane.h"
#include "sim/pods/setup.h"
#include "sim/servers/setup.h"

namespace clusterkit::sim {
namespace {

// How often the question is asked who serves.
constexpr absl::Duration kSampleEvery = absl::Milliseconds(20);
// Even of all slots.
constexpr absl::Duration kLongestMove = absl::Minutes(5);
// An operator looks again at what came of the last repair.
constexpr int kMostRepairs = 5;

class Run {
 public:
  Run(const Setup& setup, const RunOptions& options)
      : setup_(setup),
        options_(options),
        cluster_(setup.seed, setup.options),
        clocks_(setup.seed ^ 0x636c6f636b) {
    if (options.workload) {
      workload_ = options.workload(cluster_);
    } else {
      workload_ = std::make_unique<DataPlane>(cluster_);
    }
    actions_.emplace(&cluster_, workload_.get());
    limits_.emplace(cluster_, [this] {
      return !checkers_.violations().empty() || !workload_->violations().empty();
    });
    result_.healing_bound = HealingBound(setup.options);
  }

  RunResult Judge(const std::vector<FaultScript::Step>& steps) {
    Watch();
    cluster_.SetDefaultFaults(setup_.usual);
    cluster_.SetNewClocks([this](const Name&) { return DrawClock(); });
    if (const absl::Status formed = Form(cluster_, setup_.topology); !formed.ok()) {
      Broken("forms", formed);
      return Finish();
    }
    result_.nodes = cluster_.names().size();
    formed_ = cluster_.now();
    for (const FaultScript::Step& step : steps) {
      AdvanceTo(formed_ + step.at);
      Do(step.line);
    }
    CalmDown();
    return Finish();
  }

 private:
  void Broken(const std::string& rule, const absl::Status& why) {
    result_.violations.push_back({rule, std::string(why.message())});
    Trace("", absl::StrCat("BROKEN ", rule, ": ", result_.violations.back().text));
  }

  void Trace(const Name& node, const std::string& text) {
    if (!options_.trace) return;
    absl::StrAppendFormat(&result_.trace, "%+.6f %-4s %s\n",
                          absl::ToDoubleSeconds(cluster_.now() - formed_), node, text);
  }

  // --- Watching --------------------------------------------------------------------------------
  void Watch() {
    checkers_.Attach(cluster_, [this](const Name& name) {
      // A service that does not replicate has nothing to be behind with.
      const Progress complete{Epoch{}, 0, true};
      return CandidateIsYoung::Copy{workload_->ProgressOf(name).value_or(complete),
                                    workload_->AgeOf(name).value_or(absl::ZeroDuration())};
    });
    if (!ExcusesKnownDefects(setup_)) checkers_.ReportKnownDefects();
    checkers_.SetTime([this] {
      return absl::StrFormat("%+.6f", absl::ToDoubleSeconds(cluster_.now() - formed_));
    });
    cluster_.AddEventSink([this](const Cluster::TracedEvent& traced) { OnEvent(traced); });
    cluster_.AddRecordSink(
        [this](const Name& name, const RecordEvent& event) { Trace(name, event.text); });
    if (options_.trace && options_.decisions) {
      cluster_.AddTraceSink([this](Instant, const Name& node, const TraceRecord& record) {
        const auto name = [this](const NodeId& id) { return cluster_.NameOf(id); };
        Trace(node, absl::StrCat("  ", Describe(record, name)));
      });
    }
    cluster_.AddFrameSink([this](const Cluster::TracedFrame& traced) { return OnFrame(traced); });
    cluster_.AddStartSink([this](const Name& name) {
      if (!campaigning_.empty()) result_.coverage.Count("restart during an election");
      campaigning_.erase(name);
      halted_.erase(name);
      too_old_.erase(name);
      Trace(name, "runs");
    });
  }

  void OnEvent(const Cluster::TracedEvent& traced) {
    result_.coverage.OnEvent(traced.event);
    if (std::holds_alternative<ElectionStarted>(traced.event)) campaigning_.insert(traced.node);
    if (std::holds_alternative<ElectionEnded>(traced.event)) campaigning_.erase(traced.node);
    if (std::holds_alternative<Halted>(traced.event)) halted_.insert(traced.node);
    if (const auto* departed = std::get_if<Departed>(&traced.event)) {
      const bool left = departed->kind == Departure::kLeave && departed->status.ok();
      if (left) needs_repair_ = true;
      if (left || departed->kind == Departure::kStop) halted_.insert(traced.node);
    }
    if (const auto* moving = std::get_if<SlotMigrationChanged>(&traced.event)) {
      if (workload_->GuardsMovingSlots()) checkers_.one_server.LeaveToHost(moving->slots);
    }
    const auto* ended = std::get_if<ElectionEnded>(&traced.event);
    if (ended != nullptr && ended->how == ElectionEnded::How::kNotInSync) {
      too_old_.insert(traced.node);
    }
    if (const auto* may_not = std::get_if<ElectionNotEligible>(&traced.event)) {
      // Its word is taken for it only if the service does not tell.
      const auto age = workload_->AgeOf(traced.node);
      const absl::Duration oldest = cluster_.node(traced.node).options().ReplicaValidity();
      // What a process reads when it goes on may have waited for it all the time.
      const bool slept = sleeps_.AgesData(traced.node, cluster_.now(), oldest);
      if (may_not->reason == Ineligible::kDataTooOld && (!age || *age > oldest || slept)) {
        too_old_.insert(traced.node);
      } else {
        too_old_.erase(traced.node);
      }
    }
    if (options_.trace) {
      const auto name = [this](const NodeId& id) { return cluster_.NameOf(id); };
      const std::string text = Describe(traced.event, name);
      if (traced.cause == 0) {
        Trace(traced.node, absl::StrCat("[", traced.number, "] ", text));
      } else {
        Trace(traced.node, absl::StrCat("[", traced.number, " of ", traced.cause, "] ", text));
      }
    }
    const Strikes::Struck struck = strikes_.OnEvent(traced.event, traced.node, cluster_.now());
    if (!struck.occasion.empty()) result_.coverage.Count("struck at: " + struck.occasion);
    for (const std::string& line : struck.lines) Do(line);
  }

  bool OnFrame(const Cluster::TracedFrame& traced) {
    result_.coverage.OnFrame(*traced.frame);
    Digest(static_cast<uint64_t>(absl::ToInt64Nanoseconds(traced.at.since_origin)));
    Digest(traced.bytes);
    for (const char c : traced.from) Digest(static_cast<uint64_t>(c));
    for (const char c : traced.to) Digest(static_cast<uint64_t>(c));
    return true;
  }

  // FNV-1a, a word at a time.
  void Digest(uint64_t word) { result_.digest = (result_.digest ^ word) * 0x100000001b3; }

  // --- Time --------------------------------------------------------------------------------------
  void AdvanceTo(Instant until) {
    while (cluster_.now() < until) {
      absl::Duration length = std::min(kSampleEvery, until - cluster_.now());
      if (const auto due = strikes_.NextDue()) length = std::min(length, *due - cluster_.now());
      cluster_.Advance(length);
      checkers_.Sample();
      while (strikes_.NextDue() && *strikes_.NextDue() <= cluster_.now()) Do(strikes_.TakeNext());
    }
  }

  bool AdvanceUntilWhole(absl::Duration limit) {
    const Instant end = cluster_.now() + limit;
    Instant hosts_look = cluster_.now() + setup_.options.node_timeout;
    while (!CheckWhole(cluster_).ok()) {
      if (cluster_.now() >= end) return false;
      if (cluster_.now() >= hosts_look && !workload_->Unattended()) {
        hosts_look = cluster_.now() + 2 * setup_.options.node_timeout;
        IntroduceAndPlace(cluster_);
      }
      AdvanceTo(std::min(end, cluster_.now() + 5 * kSampleEvery));
    }
    return true;
  }

  Cluster::ClockSetting DrawClock() {
    const int64_t drift =
        static_cast<int64_t>(clocks_.Below(2 * static_cast<uint64_t>(setup_.drift) + 1)) -
        setup_.drift;
    return {clocks_.Between(absl::ZeroDuration(), absl::Hours(1)), drift};
  }

  // --- Faults ------------------------------------------------------------------------------------
  void Do(const std::string& line) {
    const Command command = Command::Parse(line);
    if (command.name() == "settle") return Settle();
    if (command.name() == "arm") return Arm(line);
    checkers_.BeforeAction(command);
    const SlotSet dropped = command.name() == "reset" ? SlotsWithoutRecord(command) : SlotSet();
    absl::StatusOr<std::string> output = actions_->Run(command);
    if (absl::IsInvalidArgument(output.status())) {
      Broken("script",
             absl::InvalidArgumentError(absl::StrCat(line, ": ", output.status().ToString())));
      return;
    }
    // What does not apply now is no fault; which state a node is in cannot be told beforehand.
    const bool done = output.ok() && !output->starts_with("refused");
    if (output.ok() && output->ends_with('\n')) output->pop_back();
    result_.coverage.Count(absl::StrCat("action: ", command.name(), done ? "" : ", not done"));
    Trace("", absl::StrCat("# ", line, " -> ",
                           output.ok() ? *output : std::string(output.status().message())));
    if (command.name() == "restart" && !absl::IsFailedPrecondition(output.status())) {
      CheckStart(command.words()[0], output.status());
    }
    if (done) Excuse(command);
    if (done && ExcusesKnownDefects(setup_)) limits_->OnCommand(command);
    if (done && !dropped.Empty()) ExcuseReassigned(dropped);
  }

  // The slots of the node that `command` names, unless that node has a record.
  SlotSet SlotsWithoutRecord(const Command& command) const {
    const std::vector<Name> names = cluster_.names();
    if (command.words().empty() || std::ranges::count(names, command.words()[0]) == 0 ||
        !cluster_.Running(command.words()[0])) {
      return {};
    }
    const auto view = cluster_.node(command.words()[0]).view();
    return view->record() == nullptr ? view->slots().SlotsOf(view->self().id) : SlotSet();
  }

  // A node starts with whatever it saved itself.
  void CheckStart(const Name& name, const absl::Status& started) {
    if (started.ok() || damaged_.contains(name)) return;
    Broken("starts", absl::Status(started.code(), absl::StrCat(name, ": ", started.message())));
  }

  // What an operator did, or undid, behind the back of the nodes.
  void Excuse(const Command& command) {
    static const auto* const repaired =
        new std::set<std::string>{"wipe",     "damage", "restore", "readdress", "addslots",
                                  "delslots", "forget", "reset",   "bind",      "stable"};
    const std::string& name = command.name();
    sleeps_.OnCommand(command, cluster_.now(), cluster_.base_options().HandshakeTimeout());
    needs_repair_ = needs_repair_ || repaired->contains(name);
    static const auto* const harms = new std::set<std::string>{
        "wipe", "damage", "restore", "reset", "forget", "leave", "data", "delslots"};
    harmed_ = harmed_ || harms->contains(name) || command.HasWord("takeover");
    if (name == "overrule") overruled_.insert(command.words()[0]);
    if (name == "crash" && overruled_.erase(command.words()[0]) > 0)
      crashed_since_overruled_.insert(command.words()[0]);
    if (name == "forget" || name == "leave") {
      requests_end_ =
          cluster_.now() + 2 * setup_.options.node_timeout + setup_.options.manual_failover_timeout;
    }
    if (name == "safe-writes") {
      setup_.options.safe_writes = true;
      checkers_.ReportKnownDefects();
    }
    if (name == "damage") damaged_.insert(command.words()[0]);
    if (name == "wipe" || name == "restore") damaged_.erase(command.words()[0]);
    if (name == "restore") workload_->OnStateRestored(command.words()[0]);
    // To take over in a cluster whose members were made to forget each other splits it.
    const bool splits = command.HasWord("takeover") && needs_repair_;
    const bool gives_up = name == "overrule" || splits || command.HasWord("anyway");
    if (gives_up) workload_->OnOverruled(command.words()[0]);
    if (name == "import" || name == "addslots" || name == "bind") {
      const absl::StatusOr<SlotSet> slots = ParseSlots(command.words()[1]);
      if (!slots.ok()) return;
      ExcuseReassigned(*slots);
      // A node that is given slots before it meets the cluster is a cluster of its own.
      const bool outside = cluster_.node(command.words()[0]).view()->record() == nullptr;
      if (KeepsMetadata(setup_) && outside) workload_->OnSlotsReassigned(*slots, "two clusters");
    }
    // With safe writes nobody goes on without the latest data but by an operator's word. Who takes
    // over without votes may wait for one, too.
    const bool may_wait = name == "data" || command.HasWord("takeover");
    needs_repair_ = needs_repair_ || (setup_.options.safe_writes && may_wait);
    checkers_.AfterAction(command);
  }

  void ExcuseReassigned(const SlotSet& slots) {
    if (KeepsMetadata(setup_)) workload_->OnSlotsReassigned(slots, kTaint);
  }

  void Arm(const std::string& line) {
    if (const absl::Status armed = strikes_.Arm(line); !armed.ok()) return Broken("script", armed);
    Trace("", "# " + line);
  }

  void Settle() {
    // No new strikes; those under way run their course.
    strikes_.Disarm();
    while (const auto due = strikes_.LastDue()) AdvanceTo(*due);
    AdvanceTo(cluster_.now() + result_.healing_bound);
    result_.coverage.Count("action: settle");
    if (const absl::Status healed = CheckHealedInSpite(cluster_, *workload_, halted_, too_old_);
        !healed.ok()) {
      Broken("heals-in-spite-of-faults", healed);
    }
  }

  void BringBack() {
    for (const Name& name : cluster_.names()) {
      if (halted_.contains(name)) cluster_.Crash(name);
      if (cluster_.Running(name)) continue;
      const absl::Status started = cluster_.Restart(name);
      CheckStart(name, started);
      if (started.ok()) continue;
      cluster_.SetDisk(name, std::nullopt);
      (void)cluster_.Restart(name);
    }
  }

  // A move among healthy nodes comes to its end, and while it goes on the nodes hardly ever agree.
  void AwaitMoves() {
    const Instant end = cluster_.now() + kLongestMove;
    while (SlotsMove(cluster_) && cluster_.now() < end)
      AdvanceTo(cluster_.now() + 5 * kSampleEvery);
    if (!SlotsMove(cluster_)) return;
    Broken("moves-end",
           absl::DeadlineExceededError("slots still move when the faults are long over"));
  }

  // With the help of an operator, if something was done that needs one.
  bool BecomeWhole() {
    bool whole = AdvanceUntilWhole(result_.healing_bound);
    if (!halted_.empty()) {
      BringBack();  // Who was about to stop or to leave has done so.
      AdvanceTo(cluster_.now() + setup_.options.node_timeout);
      whole = AdvanceUntilWhole(result_.healing_bound);
    }
    needs_repair_ = (needs_repair_ || OnlyOldCopiesAreLeft()) && !workload_->Unattended();
    for (int i = 0; i < kMostRepairs && !whole; ++i) {
      if (LeadingMember(cluster_)) whole = CareForMetadata();
      if (LeadingMember(cluster_) || !needs_repair_) break;
      Trace("", absl::StrCat("# repair: ", std::string(CheckWhole(cluster_).message())));
      result_.coverage.Count("action: repair");
      result_.repaired = true;
      const SlotSet given = Repair(cluster_, *workload_);
      if (KeepsMetadata(setup_)) workload_->OnSlotsReassigned(given, "all members lost");
      ExcuseReassigned(given);
      AdvanceTo(cluster_.now() + setup_.options.node_timeout);
      whole = AdvanceUntilWhole(result_.healing_bound);
    }
    return whole;
  }

  // An operator recovers only what the script has destroyed: a majority of the voters, or all
  // in-sync copies of a shard.
  bool CareForMetadata() {
    for (int i = 0; i < kMostRepairs; ++i) {
      Trace("", absl::StrCat("# not whole: ", std::string(CheckWhole(cluster_).message())));
      if (!harmed_ || workload_->Unattended()) return false;
      const bool acted =
          Recover() || ForceOldReplicas() || AllowFailovers() || CoverSlots() || OverruleAgain();
      if (!acted || !LeadingMember(cluster_)) return false;
      AdvanceTo(cluster_.now() + setup_.options.node_timeout);
      if (AdvanceUntilWhole(result_.healing_bound)) return true;
    }
    return false;
  }

  bool Recover() {
    const std::optional<Name> leading = LeadingMember(cluster_);
    if (!leading) return false;
    const std::vector<Name> reset = ResetOtherClusters(cluster_);
    if (!reset.empty()) {
      result_.coverage.Count("action: reset another cluster");
      workload_->OnSlotsReassigned(SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}}),
                                   "two clusters");
      return result_.repaired = true;
    }
    // A node of a sparse cluster first has to hear all members. An empty plan changes nothing.
    if (absl::IsUnavailable(cluster_.node(*leading).Recover({})))
      AdvanceTo(cluster_.now() + 2 * setup_.options.node_timeout);
    if (!cluster_.Running(*leading)) return false;
    const absl::StatusOr<RecoveryPlan> plan = cluster_.node(*leading).PlanRecovery();
    if (!plan.ok() || plan->empty()) return false;
    if (!CountLosses(plan->cluster_id, cluster_, *workload_).Justify(*plan)) {
      Trace("", absl::StrCat("# no recovery, as the disks hold more than this: ", Describe(*plan)));
      return false;
    }
    result_.coverage.Count(plan->lost_voters.empty() ? "action: recover a shard"
                                                     : "action: recover the voters");
    Do("recover " + *leading);
    return result_.repaired = true;
  }

  // A forgotten owner's slots may have had no owner at the switch, so that no recovery names them.
  bool CoverSlots() {
    const std::optional<Name> leading = LeadingMember(cluster_);
    if (!leading) return false;
    const uint64_t id = cluster_.node(*leading).view()->record()->cluster_id;
    const SlotSet given = AssignUnowned(cluster_, limits_->UnownedAtSwitch(id));
    if (given.Empty()) return false;
    ExcuseReassigned(given);
    return result_.repaired = true;
  }

  // Without an in-sync set a replica with old data waits for its primary, as it does under gossip.
  // No recovery applies to that, so the operator forces a failover if the primary is gone for good.
  bool ForceOldReplicas() {
    std::set<NodeId> settled;  // Nodes that exist, and primaries that get a successor.
    for (const Name& name : cluster_.names()) settled.insert(cluster_.IdOf(name));
    bool forced = false;
    for (const Name& name : std::set(too_old_)) {
      if (!cluster_.Running(name)) continue;
      if (setup_.options.safe_writes && !LacksInSyncSet(cluster_, name)) continue;
      const std::optional<NodeId> primary = cluster_.node(name).view()->self().primary;
      if (!primary || !settled.insert(*primary).second) continue;
      result_.coverage.Count("action: force an old replica");
      Do(absl::StrCat("failover ", name, " force"));
      forced = result_.repaired = true;
    }
    return forced;
  }

  // A primary without its data waits for replicas that the operator has forbidden to stand.
  bool AllowFailovers() {
    bool allowed = false;
    for (const Name& replica : ReplicasOfEmptyPrimaries(cluster_)) {
      if (!cluster_.node(replica).view()->self().no_failover) continue;
      result_.coverage.Count("action: allow a failover");
      Do(absl::StrCat("reconfigure ", replica, " no-failover=off"));
      allowed = result_.repaired = true;
    }
    return allowed;
  }

  // An order to overrule the data guard ends with its process, so the operator gives it again.
  bool OverruleAgain() {
    bool overruled = false;
    for (const Name& name : std::exchange(crashed_since_overruled_, {})) {
      if (!cluster_.Running(name) || !cluster_.node(name).view()->data_missing()) continue;
      result_.coverage.Count("action: overrule again");
      Do("overrule " + name);
      overruled = result_.repaired = true;
    }
    return overruled;
  }

  void CalmDown() {
    Trace("", "# calm");
    strikes_.Clear();
    actions_->EndFaults();
    BringBack();
    if (workload_->Unattended()) needs_repair_ = false;
    if (!workload_->Unattended()) IntroduceAndPlace(cluster_);
    if (!needs_repair_) AwaitMoves();
    const Instant calm = cluster_.now();
    // The consequences of the last step have not shown yet.
    AdvanceTo(calm + setup_.options.node_timeout);
    if (LeadingMember(cluster_)) AdvanceTo(requests_end_);
    bool whole = BecomeWhole();
    result_.healed_after = cluster_.now() - calm;
    if (!whole) {
      Broken("heals", CheckWhole(cluster_));
      return;
    }
    if (needs_repair_) AwaitMoves();
    // A lost member stays until its shard has other copies, and is removed some time after that.
    const bool keeps_lost = KnowsFailedNode(cluster_);
    // Long enough for what is under way to show.
    AdvanceTo(cluster_.now() + 2 * setup_.options.node_timeout);
    // A node may have left only now, because its copy was still needed. And a primary that an
    // operator has put in place may have learned only now, by its election, that it lacks writes.
    if (!halted_.empty() || (needs_repair_ && DataIsMissing(cluster_))) {
      BecomeWhole();
    } else if (keeps_lost) {
      AdvanceUntilWhole(result_.healing_bound);
    }
    // News takes a moment to reach everybody.
    if (!AdvanceUntilWhole(setup_.options.PingInterval())) {
      Broken("stays-whole", CheckWhole(cluster_));
      return;
    }
    workload_->AtRest();
    Drill();
  }

  // A primary without its data, whose replicas are too old to take over, or must not: an operator
  // has to choose.
  bool OnlyOldCopiesAreLeft() {
    return std::ranges::any_of(ReplicasOfEmptyPrimaries(cluster_), [&](const Name& replica) {
      return cluster_.node(replica).view()->self().no_failover || too_old_.contains(replica);
    });
  }

  // Nothing is wrong any more, so what an operator asks for must come about, whatever has happened
  // before. One who sees that it did not asks once more.
  void Drill() {
    Rng rng(setup_.seed ^ 0x6472696c6c);
    const std::optional<PlannedChange> change = DrawPlannedChange(cluster_, *workload_, rng);
    if (!change) return;
    if (needs_repair_ && setup_.options.safe_writes && !LeadingMember(cluster_)) {
      // With the disks of voters it may be lost for good which copies have all safe writes.
      for (const Name& name : cluster_.names()) Do("overrule " + name);
    }
    const auto done = [&] {
      return cluster_.node(change->from).view()->self().slot_count == 0 ||
             cluster_.node(change->to).view()->self().slot_count > 0;
    };
    for (int attempt = 0; attempt < 2 && !done(); ++attempt) {
      Do(change->command);
      const Instant end = cluster_.now() + setup_.options.manual_failover_timeout;
      while (!done() && cluster_.now() < end) AdvanceTo(cluster_.now() + kSampleEvery);
    }
    if (done()) return;
    Broken("commands-work", absl::DeadlineExceededError(
                                absl::StrCat(change->command, ": ", change->from,
                                             " is still the primary, and nothing is in the way")));
  }

  RunResult Finish() {
    const auto add = [&](const Violations& found) {
      result_.violations.insert(result_.violations.end(), found.begin(), found.end());
    };
    for (const Checker* checker : checkers_.all()) {
      result_.coverage.Count("checked: " + checker->rule(), checker->seen());
      result_.excuses.insert(checker->excuses().begin(), checker->excuses().end());
    }
    result_.excuses.merge(workload_->excuses());
    add(checkers_.violations());
    add(workload_->violations());
    limits_->Excuse(result_.violations, result_.excuses);
    result_.writes = workload_->CountWrites();
    result_.doubled = checkers_.one_server.doubled();
    result_.length = cluster_.now().since_origin;
    result_.frames = cluster_.frames_sent();
    return std::move(result_);
  }

  Setup setup_;
  const RunOptions& options_;
  RunResult result_;
  Checkers checkers_;
  std::unique_ptr<Workload> workload_;  // The hosts in the cluster may use it to their end.
  Cluster cluster_;
  std::optional<Actions> actions_;
  std::optional<KnownLimits> limits_;
  Instant formed_;
  bool needs_repair_ = false;  // An operator has left what only an operator mends.
  bool harmed_ = false;        // The script has destroyed a state or a copy, or given one up.
  Instant requests_end_;       // Until then the voters may still remove a member by command.
  Strikes strikes_;
  Rng clocks_;
  std::set<Name> campaigning_, halted_, too_old_, damaged_;
  std::set<Name> overruled_, crashed_since_overruled_;
  Sleeps sleeps_;
};

}  // namespace

// A link that was cut is noticed, given up and dialled anew; its peer is PFAIL, then FAIL, and the
// news travels. Then come elections: a voter may have to wait out a round and answers of the
// others first, and three rounds may be lost to rivals. Last, a voter that comes back waits.
absl::Duration HealingBound(const Options& options) {
  const absl::Duration reconnect = 2 * options.HandshakeTimeout();
  const absl::Duration detect = 4 * options.node_timeout;
  const absl::Duration elect = 3 * (kLongestRound * 9 / 8 + options.node_timeout);
  return reconnect + detect + elect + options.RejoinDelay();
}

RunResult RunScript(const FaultScript& script, const RunOptions& options) {
  if (IsOfPods(script)) return RunPods(script, options.trace);
  if (IsOfServers(script)) return RunServers(script, options);
  const auto refuse = [](const absl::Status& why) {
    RunResult result;
    result.violations.push_back({"script", std::string(why.message())});
    return result;
  };
  const absl::StatusOr<Setup> setup = ReadSetup(Command::Parse(script.cluster));
  if (!setup.ok()) return refuse(setup.status());
  if (const auto kinds = KindsOf(script); !kinds.ok()) return refuse(kinds.status());
  return Run(*setup, options).Judge(script.steps);
}

}  // namespace clusterkit::sim
