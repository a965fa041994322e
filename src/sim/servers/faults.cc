#include "sim/servers/faults.h"

#include <algorithm>
#include <utility>

#include "sim/addresses.h"

namespace clusterkit::sim {
namespace {

absl::Duration TimeIn(const Command& step, const char* key, absl::Duration otherwise) {
  return step.Time(key, otherwise).value_or(otherwise);
}

LinkFaults FaultOfLink(const Command& step, LinkFaults faults) {
  faults.cut = step.name() == "partition" || step.HasWord("cut");
  faults.stalled = step.HasWord("stalls");
  faults.refused = step.HasWord("refuses");
  faults.blocked = step.HasWord("blocks");
  if (step.HasWord("refuses-bus")) faults.refused_port = BusEndpoint(0).port;
  if (step.HasWord("slow")) faults.latency = TimeIn(step, "latency", absl::Milliseconds(100));
  if (step.HasWord("loses")) {
    faults.loss_per_mille =
        static_cast<uint32_t>(std::min<int64_t>(step.Number("loss", 100).value_or(0), 1000));
    faults.reset_per_mille = faults.loss_per_mille / 20;
  }
  return faults;
}

}  // namespace

void Faults::Strike(const Command& step) {
  // A disk that went back in time is noticed only while the other nodes run.
  rolled_back_ = rolled_back_ && allowance_.hidden_loss();
  if (rolled_back_) return all_.LeaveOut(step.name(), "an old disk is not made up for yet");
  const uint64_t number = ++struck_;
  count_ +=
      std::ranges::count_if(step.words(), [this](const Name& word) { return all_.Has(word); });
  if (step.name() == "link" || step.name() == "partition") {
    for (const Pair& pair : StrikeLinks(step)) links_[pair] = number;
  } else {
    for (const Name& name : step.words()) {
      if (!all_.Has(name) || gone(name)) continue;
      if (StrikeProcess(step, name)) {
        if (!gone(name)) machines_[name] = number;
      } else if (step.name() != "snapshot") {
        all_.LeaveOut(step.name() + " " + name, "it is impossible now, or beyond the promises");
      }
    }
  }
  if (!step.named().contains("for")) return;
  all_.After(TimeIn(step, "for", {}), [this, number] {
    for (const auto& [pair, last] : std::map(links_)) {
      if (last == number) MendLink(pair);
    }
    for (const auto& [name, last] : std::map(machines_)) {
      if (last == number) MendMachine(name);
    }
  });
}

// Data in memory ends with its process.
bool Faults::MayEnd(const Name& name) {
  if (all_.on_disk() || !all_.Serves(name)) return true;
  const std::shared_ptr<const ClusterView> view = all_.cluster.node(name).view();
  if (view->record() == nullptr) return true;
  if (!allowance_.Steady() || !allowance_.MayLose()) return false;
  allowance_.OnHiddenLoss();
  return true;
}

bool Faults::StrikeProcess(const Command& step, const Name& name) {
  Cluster& cluster = all_.cluster;
  const std::string& what = step.name();
  const bool awake = cluster.Running(name) && !cluster.Paused(name);
  if (what == "pause" || what == "suspend") {
    what == "pause" ? cluster.Pause(name) : cluster.Suspend(name);
  } else if (what == "busy") {
    if (!awake || !all_.Serves(name)) return false;
    all_.Hold(name);
  } else if (what == "cut-port") {
    all_.site(name).faults.port_cut = true;
  } else if (what == "clock") {
    all_.site(name).wall_error = TimeIn(step, "wall", {});
    wrong_clocks_.insert(name);
    clock_was_behind_ = clock_was_behind_ || all_.site(name).wall_error < absl::ZeroDuration();
  } else if (what == "stop") {
    if (!awake || !MayEnd(name)) return false;
    all_.Terminate(name);
  } else if (what == "crash" || what == "new-address") {
    if (!MayEnd(name)) return false;
    cluster.Crash(name, /*lose_unsynced=*/true,
                  /*host_gone=*/what != "crash" || step.HasWord("power"));
    if (what == "new-address") cluster.Readdress(name);
  } else {
    return what == "disk" ? StrikeDisk(step, name) : LoseDisk(step, name);
  }
  return true;
}

bool Faults::StrikeDisk(const Command& step, const Name& name) {
  DiskFaults disk = all_.cluster.DiskFaultsOf(name);
  ServiceFaults& data = all_.site(name).faults;
  const bool fatal =
      step.HasWord("fails") || step.HasWord("state-fails") || step.HasWord("calls-fail");
  // The process would end at a moment that the allowance cannot judge.
  if (fatal && !all_.on_disk()) return false;
  if (step.HasWord("calls-fail")) {
    // What two copies fail alike passes for a bad request.
    if (failing_calls_.value_or(name) != name) return false;
    failing_calls_ = name;
    data.calls_fail = true;
  }
  data.disk_full = data.disk_full || step.HasWord("full");
  if (data.disk_full) on_full_disk();
  data.sync_hangs = data.sync_hangs || step.HasWord("hangs");
  data.sync_fails = data.sync_fails || step.HasWord("fails");
  disk.fail = disk.fail || step.HasWord("state-fails");
  if (step.HasWord("slow")) disk.sync_latency = TimeIn(step, "sync", absl::Milliseconds(300));
  all_.cluster.SetDiskFaults(name, disk);
  return true;
}

bool Faults::LoseDisk(const Command& step, const Name& name) {
  Site& site = all_.site(name);
  if (step.name() == "snapshot") {
    if (!all_.on_disk() || !allowance_.Steady()) return false;
    snapshots_[name] = all_.cluster.DiskOf(name);
    site.volume.TakeSnapshot();
    return false;
  }
  if (!allowance_.MayLose()) return false;
  if (step.name() == "lose") {
    // A founding waits for all nodes that it expects.
    if (!allowance_.founded() || !MayEnd(name)) return false;
    Abandon(name);
    return true;
  }
  if (step.name() == "wipe") {
    if (!MayEnd(name)) return false;
    allowance_.OnLost(name);
    Wipe(name);
    return true;
  }
  if (!snapshots_.contains(name) || !allowance_.Steady() || !calm()) return false;
  allowance_.OnHiddenLoss();
  rolled_back_ = true;
  all_.cluster.Crash(name);
  all_.cluster.SetDisk(name, snapshots_.extract(name).mapped());
  site.volume.RollBack();
  on_old_disk(name);
  return true;
}

std::vector<Faults::Pair> Faults::StrikeLinks(const Command& step) {
  const std::vector<Name>& words = step.words();
  const bool partition = step.name() == "partition";
  std::vector<Pair> pairs;
  std::vector<Name> others = all_.cluster.names();
  if (!partition && words[1] != Deployment::kAll) {
    Name peer = words[1];
    // $controller may stand for the node at the other end.
    if (const auto own = std::ranges::find(others, peer); peer == words[0])
      peer = own + 1 == others.end() ? others.front() : own[1];
    std::erase(others, peer);
    if (!step.HasWord("others")) others = {peer};
  }
  const bool both = step.HasWord("in") == step.HasWord("out");
  for (const Name& name : partition ? words : std::vector{words[0]}) {
    for (const Name& other : others) {
      if (other == name || (partition && step.HasWord(other))) continue;
      if (both || step.HasWord("out")) pairs.emplace_back(name, other);
      if (both || step.HasWord("in")) pairs.emplace_back(other, name);
    }
  }
  const LinkFaults faults = FaultOfLink(step, all_.cluster.default_faults());
  for (const auto& [from, to] : pairs) {
    all_.cluster.SetFaults(from, to, faults);
    if (faults.refused || faults.blocked || faults.refused_port != 0)
      all_.cluster.ResetLinks(from, to);
  }
  return pairs;
}

void Faults::MendLink(const Pair& pair) {
  all_.Trace(pair.first, "# its link to " + pair.second + " is mended");
  all_.cluster.SetFaults(pair.first, pair.second, all_.cluster.default_faults());
  links_.erase(pair);
}

void Faults::MendMachine(const Name& name) {
  Cluster& cluster = all_.cluster;
  if (machines_.erase(name) > 0) all_.Trace(name, "# is mended");
  all_.site(name).faults = {};
  all_.site(name).wall_error = absl::ZeroDuration();
  cluster.SetDiskFaults(name, {});
  cluster.Resume(name);
  Supervise();
}

void Faults::Supervise() {
  for (const Name& name : all_.cluster.names()) {
    if (!machines_.contains(name) && !gone(name) && !all_.cluster.Running(name))
      all_.cluster.Restart(name).IgnoreError();
  }
}

void Faults::HealAllBut(const std::set<Name>& broken) {
  const uint64_t for_ever = ++struck_;
  for (const auto& [pair, last] : std::map(links_)) {
    const bool of_clients =
        pair.first == Deployment::kOutside || pair.second == Deployment::kOutside;
    links_[pair] = for_ever;
    if (of_clients || (!broken.contains(pair.first) && !broken.contains(pair.second)))
      MendLink(pair);
  }
  for (const auto& [name, last] : std::map(machines_)) {
    machines_[name] = for_ever;
    if (!broken.contains(name)) MendMachine(name);
  }
}

void Faults::Abandon(const Name& name) {
  if (!gone_.insert(name).second) return;
  all_.Trace(name, "# is gone for good");
  allowance_.OnLost(name);
  machines_.erase(name);
  all_.cluster.Crash(name, /*lose_unsynced=*/true, /*host_gone=*/true);
}

void Faults::Wipe(const Name& name) {
  snapshots_.erase(name);
  all_.Wipe(name);
}

bool Faults::calm() const { return machines_.empty() && links_.empty(); }

std::set<Name> Faults::Down() const {
  std::set<Name> down;
  for (const Name& name : all_.cluster.names()) {
    if (!all_.cluster.Running(name) || all_.cluster.Paused(name)) down.insert(name);
  }
  return down;
}

}  // namespace clusterkit::sim
