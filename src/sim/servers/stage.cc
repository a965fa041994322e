#include "sim/servers/stage.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"

namespace clusterkit::sim {

Stage::Stage(ServerSetup setup, MakeMachines machines, bool trace)
    : setup_(std::move(setup)),
      all_(setup_.seed, std::move(machines), setup_.on_disk,
           trace ? [this](const std::string& line) { result_.trace += line; }
                 : std::function<void(const std::string&)>()) {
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
}

void Stage::Join() {
  const auto number = static_cast<int>(cluster_.names().size());
  if (number == 10) return;
  const Name name = absl::StrCat("n", number);
  const absl::Status added = all_.Add(name, setup_.OptionsOf(number), [&](Site& site) {
    site.volume.sync_threads = setup_.sync_threads;
    site.volume.apply_threads = setup_.apply_threads;
    Prepare(name, site);
  });
  if (!added.ok()) violations_.push_back({"script", std::string(added.message())});
}

void Stage::Watch() {
  all_.After(kWatchEvery, [this] { Watch(); });
  OnWatch();
  OrderBootstrap();
  grants_.Probe();
}

// The operator knows that this is a first start, and tries until a cluster exists.
void Stage::OrderBootstrap() {
  if (!setup_.manual || record_.newest() != nullptr) return;
  const std::vector<Name> running = all_.Running();
  if (running.empty()) return;
  cluster_.After(running.front(), absl::ZeroDuration(),
                 [this, name = running.front()] { cluster_.node(name).Bootstrap().IgnoreError(); });
}

void Stage::OnMoment(const MetadataChecker::Moment& moment) {
  const auto ambush = std::ranges::find(ambushes_, moment.name, &Ambush::moment);
  if (ambush == ambushes_.end() || moment.node.empty() || moment.other.empty()) return;
  const std::string line =
      absl::StrReplaceAll(ambush->action, {{"$node", moment.node}, {"$other", moment.other}});
  all_.After(ambush->delay, [this, line, healings = healings_] {
    healings == healings_ ? Begin(line) : all_.LeaveOut(line, "the faults have been healed");
  });
  ambushes_.erase(ambush);
}

void Stage::Begin(const std::string& line) {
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
  if (what == "ctl" || what == "measure" || what == "disaster" || what == "heal-majority" ||
      what == "restart-all") {
    if (what == "heal-majority")
      std::erase_if(waiting_, [](const Command& one) { return one.name() == "ctl"; });
    waiting_.push_back(std::move(step));
  } else if (what == "heal") {
    faults_.HealAllBut({});
  } else if (what == "join") {
    Join();
  } else if (Act(step)) {
    return;
  } else if (healing_) {
    all_.LeaveOut(named, "the faults are being healed");
  } else {
    Strike(step);
  }
}

void Stage::Strike(const Command& step) {
  // One member that stops in good order disturbs no other.
  if (!setup_.group || step.name() != "stop" || std::exchange(one_stopped_, true))
    grants_.OnFault();
  faults_.Strike(step);
}

std::set<Name> Stage::HealMajority(std::vector<Name> wanted) {
  EndAmbushes();
  std::erase_if(wanted, [this](const Name& name) { return !all_.Has(name) || faults_.gone(name); });
  std::set<Name> broken = allowance_.MayStayBroken(wanted, faults_.Down(), record_.Possible());
  all_.Trace("", "# the faults stay at: " + absl::StrJoin(broken, " "));
  faults_.HealAllBut(broken);
  return broken;
}

void Stage::EndAmbushes() {
  ++healings_;
  for (const Ambush& ambush : std::exchange(ambushes_, {}))
    all_.LeaveOut(ambush.action, "its moment has not come");
}

bool Stage::Await(const char* rule, absl::Duration limit,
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

void Stage::Play(const std::vector<FaultScript::Step>& steps) {
  for (int number = 0; number < setup_.nodes; ++number) Join();
  Watch();
  OnStart();
  const auto left = std::make_shared<size_t>(steps.size());
  for (const FaultScript::Step& step : steps) {
    all_.After(step.at, [this, left, line = step.line] {
      --*left;
      Begin(line);
    });
  }
  const Instant founded{setup_.options.node.HandshakeTimeout()};
  while (violations_.empty() && (*left > 0 || !waiting_.empty() || cluster_.now() < founded)) {
    if (waiting_.empty()) {
      cluster_.Advance(absl::Milliseconds(10));
      continue;
    }
    const Command step = std::move(waiting_.front());
    waiting_.pop_front();
    Attend(step);
  }
}

RunResult Stage::Result() {
  violations_.resize(std::min<size_t>(violations_.size(), 20));
  result_.left_out = all_.left_out;
  result_.healing_bound = bound_;
  result_.length = cluster_.now().since_origin;
  result_.nodes = cluster_.names().size();
  result_.frames = cluster_.frames_sent();
  return result_;
}

}  // namespace clusterkit::sim
