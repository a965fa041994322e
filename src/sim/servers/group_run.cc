// One run of a group: any faults, then a healed majority, then an owner for each slot, and rest.

#include <algorithm>
#include <cmath>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "sim/servers/operator.h"
#include "sim/servers/rest.h"
#include "sim/servers/stage.h"

namespace clusterkit::sim {
namespace {

class GroupRun final : private Stage {
 public:
  GroupRun(ServerSetup setup, bool trace) : Stage(std::move(setup), nullptr, trace) {}
  RunResult Judge(const std::vector<FaultScript::Step>& steps);

 private:
  bool Act(const Command& step) override;
  void Attend(const Command& step) override;
  void OnWatch() override;

  bool IsAwake(const Name& name) const { return all_.Serves(name) && !cluster_.Paused(name); }
  void SetConfig(const Name& name, bool conditional);
  void ReportLoads();
  void MeasureGaps();
  bool AwaitOwners(const char* when);
  bool HealAll();
  void RestartAll(const std::string& how);
  void Disaster(const Command& step);
  std::string WhyUneven() const;
  void CheckAtEnd();

  Operator operator_{all_};
  std::set<Name> leaving_;
  std::vector<SlotLoad> loads_;
  Instant loads_reported_ = Instant::InfinitePast();
  std::optional<Instant> owned_at_;  // From the step `measure` on.
  uint64_t configs_made_ = 0;
};

bool GroupRun::Act(const Command& step) {
  if (step.name() == "config") {
    if (IsAwake(step.words()[0])) SetConfig(step.words()[0], step.HasWord("if"));
  } else if (step.name() == "load") {
    loads_.clear();
    const double skew = 0.5 + static_cast<double>(all_.rng.Below(100)) / 100;
    for (int rank = 1; rank <= 200; ++rank)
      loads_.push_back(
          {SlotId{static_cast<uint16_t>(all_.rng.Below(kSlotCount))}, std::pow(rank, -skew)});
    if (step.HasWord("absurd")) loads_.back().load = all_.rng.Chance(500) ? SlotLoad::kMax : NAN;
  } else if (step.name() == "leave" && !healing_) {
    leaving_.insert(step.words()[0]);
    Strike(Command::Parse("stop " + step.words()[0]));
  } else {
    return false;
  }
  return true;
}

void GroupRun::SetConfig(const Name& name, bool conditional) {
  const std::string value = absl::StrCat(++configs_made_, std::string(all_.rng.Below(1000), 'x'));
  const auto base = conditional ? std::optional(grants_.ConfigAt(name)) : std::nullopt;
  const auto done = [=, this](const absl::StatusOr<uint64_t>& version) {
    if (!version.ok()) return;
    ++result_.writes.acknowledged;
    grants_.OnConfig(name, *version, value);
    if (base && *version != *base + 1)
      violations_.push_back(
          {"config-agrees", absl::StrCat("version ", *version, " was to follow ", *base)});
  };
  cluster_.node(name).SetConfig(value, base, done).IgnoreError();
}

void GroupRun::ReportLoads() {
  if (loads_.empty() || cluster_.now() - loads_reported_ < absl::Seconds(1)) return;
  loads_reported_ = cluster_.now();
  for (const Name& name : all_.Running()) {
    if (IsAwake(name)) cluster_.node(name).ReportLoad(loads_).IgnoreError();
  }
}

// A member that could not leave returns when its fault ends.
void GroupRun::OnWatch() {
  for (const Name& name : leaving_) {
    const std::vector<metadata::VersionPtr> versions = record_.Possible();
    const auto lacks = [&](const auto& version) {
      return version->content->Find(cluster_.IdOf(name)) == nullptr;
    };
    if (!cluster_.Running(name) && !faults_.gone(name) && !versions.empty() &&
        std::ranges::all_of(versions, lacks))
      faults_.Abandon(name);
  }
  faults_.Supervise();
  allowance_.Watch(faults_.calm());
  ReportLoads();
}

void GroupRun::MeasureGaps() {
  all_.After(absl::Milliseconds(10), [this] { MeasureGaps(); });
  const std::optional<SlotId> slot = grants_.Unowned();
  if (!slot || !owned_at_) owned_at_ = cluster_.now();
  const absl::Duration gap = cluster_.now() - *owned_at_;
  result_.longest_pause = std::max(result_.longest_pause, gap);
  if (slot && gap > setup_.pause_limit && violations_.empty())
    violations_.push_back({"pause-is-short", absl::StrCat("slot ", slot->value,
                                                          " and others have lacked an owner for ",
                                                          absl::FormatDuration(gap))});
}

bool GroupRun::AwaitOwners(const char* when) {
  const Instant began = cluster_.now();
  const bool owned = Await("slots-are-owned", bound_, [&] {
    const std::optional<SlotId> slot = grants_.Unowned();
    return slot ? absl::StrCat("slot ", slot->value, " has no owner ", when) : "";
  });
  result_.healed_after = std::max(result_.healed_after, cluster_.now() - began);
  return owned;
}

bool GroupRun::HealAll() {
  EndAmbushes();
  all_.Trace("", "# all faults end");
  faults_.HealAllBut({});
  return Await("heals", 2 * bound_,
               [this] {
                 return faults_.Down().size() > faults_.gone().size() ? "a node does not run"
                                                                      : WhyNotWhole(all_);
               }) &&
         AwaitOwners("although all faults are over");
}

void GroupRun::Attend(const Command& step) {
  if (step.name() == "measure") {
    if (AwaitOwners("before the measurement") && !owned_at_) MeasureGaps();
    return;
  }
  healing_ = true;
  if (step.name() == "heal-majority") {
    HealMajority(step.words());
    // The leases from before the healing end, and the faults that stay have their effects.
    for (int round = 0; round < 3 && AwaitOwners("although a majority is healed"); ++round)
      cluster_.Advance(setup_.options.node.node_timeout);
  } else if (HealAll()) {
    grants_.OnFault();
    step.name() == "disaster" ? Disaster(step) : RestartAll(step.words()[0]);
  }
  healing_ = false;
}

void GroupRun::RestartAll(const std::string& how) {
  // A founding waits for all the nodes that it expects.
  if (how == "wipe" && !faults_.gone().empty())
    return all_.LeaveOut("restart-all", "too few nodes are left");
  leaving_.clear();
  std::vector<Name> members;
  for (const Name& name : all_.Running()) {
    const size_t left_out = all_.left_out.size();
    faults_.Strike(Command::Parse(absl::StrCat(how == "stop" ? "stop " : "crash ", name)));
    if (all_.left_out.size() == left_out) members.push_back(name);
    cluster_.Advance(all_.rng.Between({}, absl::Milliseconds(all_.rng.Chance(500) ? 1 : 300)));
  }
  const auto runs = [this](const Name& name) { return cluster_.Running(name); };
  if (!Await("heals", bound_,
             [&] { return std::ranges::any_of(members, runs) ? "a member does not stop" : ""; }))
    return;
  if (how == "wipe") {
    for (const Name& name : cluster_.names()) faults_.Wipe(name);
    record_.BeginAnew();
    grants_.ForgetConfigs();
  }
  HealAll();
}

// The machines return with empty disks, or never. Neither proves that their members have ended.
void GroupRun::Disaster(const Command& step) {
  std::vector<Name> lost = all_.Running(), left = lost;
  std::erase_if(lost, [&](const Name& name) { return !step.HasWord(name); });
  std::erase_if(left, [&](const Name& name) { return step.HasWord(name); });
  if (left.empty() || lost.empty())
    return all_.LeaveOut("disaster", "no node would be left, or lost");
  if (step.HasWord("isolated")) {
    faults_.Strike(Command::Parse("partition " + absl::StrJoin(lost, " ")));
    cluster_.Advance(absl::Seconds(3));
  }
  // The operator asks a member, and a node may have left or may not be admitted yet.
  std::erase_if(left, [this](const Name& name) {
    if (!cluster_.Running(name) || leaving_.contains(name)) return true;
    const std::shared_ptr<const ClusterView> view = cluster_.node(name).view();
    return view->record() == nullptr || !view->record()->member;
  });
  if (left.empty()) return all_.LeaveOut("disaster", "no member would be left");
  for (const Name& name : lost)
    step.HasWord("replaced") ? faults_.Wipe(name) : faults_.Abandon(name);
  faults_.HealAllBut({});
  ctl::Session session = operator_.At(left.front());
  if (const absl::Status status = ctl::Recover(session); !status.ok())
    violations_.push_back({"recovers", status.ToString()});
}

std::string GroupRun::WhyUneven() const {
  const std::vector<Name> members = all_.Running();
  const auto weight_of = [this](const Name& name) {
    return static_cast<double>(setup_.OptionsOf(name[1] - '0').service.placement.weight);
  };
  double weight = 0;
  for (const Name& name : members) weight += weight_of(name);
  for (const Name& name : members) {
    const int count = grants_.HeldAt(name).Count();
    if (std::abs(count - kSlotCount * weight_of(name) / weight) >= 1)
      return absl::StrCat(name, " has ", count, " slots");
  }
  return "";
}

void GroupRun::CheckAtEnd() {
  if (!HealAll()) return;
  Await("config-agrees", bound_, [this] {
    for (const Name& name : all_.Running()) {
      if (grants_.ConfigAt(name) != grants_.newest_config())
        return name + " lacks the newest configuration";
    }
    return std::string();
  });
  if (!setup_.rests) return;
  // A member that has lost its slots often gets none for sixteen node timeouts.
  const absl::Duration timeout = setup_.options.node.node_timeout,
                       limit = 2 * bound_ + 16 * timeout;
  if (loads_.empty()) Await("comes-to-rest", limit, [this] { return WhyUneven(); });
  std::pair last(grants_.calls(), cluster_.now());
  Await("comes-to-rest", limit, [&] {
    if (last.first != grants_.calls()) last = {grants_.calls(), cluster_.now()};
    return cluster_.now() - last.second < 3 * timeout ? "slots go on moving" : "";
  });
}

RunResult GroupRun::Judge(const std::vector<FaultScript::Step>& steps) {
  Play(steps);
  if (violations_.empty()) CheckAtEnd();
  return Result();
}

}  // namespace

RunResult RunGroup(ServerSetup setup, const std::vector<FaultScript::Step>& steps, bool trace) {
  return std::make_unique<GroupRun>(std::move(setup), trace)->Judge(steps);
}

}  // namespace clusterkit::sim
