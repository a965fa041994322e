#include "sim/servers/faults.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "clusterkit/service/report.h"
#include "service/storage/bookmark.h"
#include "sim/addresses.h"
#include "sim/servers/rest.h"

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

// --- Allowance -----------------------------------------------------------------------------------

void Allowance::Watch(bool calm) {
  if (!calm || removing_ || !WhyNotWhole(all_).empty()) return whole_since_.reset();
  whole_since_ = whole_since_.value_or(all_.cluster.now());
  if (Steady()) hidden_loss_ = false;
}

bool Allowance::Steady() const {
  return whole_since_ && all_.cluster.now() - *whole_since_ >= absl::Seconds(1);
}

Name Allowance::Keeper(const NodeId& id) const {
  return lost_.contains(id) ? Name() : all_.MachineOf(id);
}

void Allowance::OnLost(const Name& name) {
  lost_.insert(all_.cluster.IdOf(name));
  whole_since_.reset();
}

// The metadata goes on naming a copy that a snapshot is replacing, while no other set has enough.
bool Allowance::IsIntact(const CopyId& copy, const metadata::ShardDescriptor& descriptor) const {
  const Name name = Keeper(copy.node);
  if (name.empty()) return false;
  // Data in memory has no bookmark, so its process has to tell.
  if (!all_.on_disk() && all_.Serves(name)) {
    return std::ranges::none_of(all_.service(name).Report().shards, [&](const auto& shard) {
      return shard.placed.id == descriptor.id && shard.lost_here;
    });
  }
  const auto& stored = all_.site(name).volume.shards;
  const auto disk = stored.find(descriptor.id);
  if (disk == stored.end()) return true;
  const std::string text = disk->second->Bookmark();
  const absl::StatusOr<DecodedBookmark> bookmark = DecodeBookmark(text);
  return bookmark.ok() && bookmark->fields.copy == copy.number;
}

bool Allowance::SurvivesLoss(const metadata::Version& version) const {
  const metadata::Content& content = *version.content;
  const auto kept = [this](const metadata::MemberId& voter) { return !Keeper(voter.node).empty(); };
  if (version.voters.size() < 3 || !std::ranges::all_of(version.voters, kept)) return false;
  return content.decides() &&
         std::ranges::all_of(content.shards, [&](const metadata::ShardDescriptor& shard) {
           if (content.group || !content.HasData(shard)) return true;
           const auto is_kept = [&](const CopyId& copy) { return IsIntact(copy, shard); };
           // A set that is open has had no safe write, and its first one may be on its way.
           if (shard.in_sync.open()) return shard.hosted && shard.most_copies >= 2 && lost_.empty();
           // The last of two copies waits for an operator if it restarts.
           const size_t needed = restarts_ && shard.hosted ? 3 : 2;
           return shard.in_sync.members.size() >= needed &&
                  std::ranges::all_of(shard.in_sync.members, is_kept);
         });
}

bool Allowance::MayLose() const {
  const std::vector<metadata::VersionPtr> versions = record_.Possible();
  if (versions.empty()) return lost_.empty() && all_.cluster.names().size() >= 3;
  return !hidden_loss_ && std::ranges::all_of(versions, [this](const auto& version) {
    return SurvivesLoss(*version);
  });
}

bool Allowance::ServesWithout(const metadata::Version& version, const std::set<Name>& broken,
                              bool all_down) const {
  const metadata::Content& content = *version.content;
  const auto healed = [&](const NodeId& id) {
    return !Keeper(id).empty() && !broken.contains(Keeper(id));
  };
  const auto is_healed = [&](const metadata::MemberId& voter) { return healed(voter.node); };
  if (!version.voters.IsQuorum(is_healed)) return false;
  std::vector<Name> voters;
  for (const metadata::MemberId& voter : version.voters) {
    if (is_healed(voter)) voters.push_back(Keeper(voter.node));
  }
  if (content.group) return true;
  if (content.Owned().Count() < kSlotCount) return false;
  const ServerOptions& options = all_.site(all_.cluster.names().front()).options;
  const auto suffice = [&](const auto& machines) {
    std::set<std::string> zones;
    for (const Name& name : machines) zones.insert(all_.site(name).options.zone);
    return std::ssize(machines) >= options.node.min_copies &&
           std::ssize(zones) >= options.service.placement.min_zones;
  };
  return std::ranges::all_of(content.shards, [&](const metadata::ShardDescriptor& shard) {
    if (!content.HasData(shard)) return true;
    if (!shard.hosted) return false;  // The first shards have yet to be made.
    std::set<Name> holders;
    size_t in_sync = 0;
    bool never_restarted = false;
    for (const metadata::Replica& replica : content.ReplicasOf(shard.id)) {
      const NodeId& holder = replica.id.node;
      if (replica.leaving || !healed(holder)) continue;
      holders.insert(Keeper(holder));
      const auto named = std::ranges::find(shard.in_sync.members, holder, &CopyId::node);
      if (!shard.in_sync.open() &&
          (named == shard.in_sync.members.end() || !IsIntact(*named, shard)))
        continue;
      ++in_sync;
      never_restarted =
          never_restarted || (starts_.at(Keeper(holder)) == 1 && all_.Serves(Keeper(holder)));
    }
    const bool vouched = never_restarted || 2 * in_sync > shard.in_sync.members.size();
    return in_sync > 0 && vouched && (suffice(holders) || (all_down && suffice(voters)));
  });
}

std::vector<metadata::VersionPtr> Allowance::WithLateSets(
    std::vector<metadata::VersionPtr> versions, const std::set<Name>* led_by) const {
  if (record_.newest() == nullptr) return versions;
  for (metadata::VersionPtr& version : versions) {
    auto content = std::make_shared<metadata::Content>(*version->content);
    for (metadata::ShardDescriptor& shard : content->shards) {
      const Name primary = Keeper(shard.primary);
      if (led_by != nullptr && !led_by->contains(primary)) continue;
      const metadata::ShardDescriptor* later =
          std::as_const(*record_.newest()->content).Find(shard.id);
      if (later != nullptr && later->in_sync.term == shard.term) shard.in_sync = later->in_sync;
    }
    version = std::make_shared<metadata::Version>(
        metadata::Version{version->cluster, version->stamp, version->voters, std::move(content)});
  }
  return versions;
}

std::set<Name> Allowance::MayStayBroken(std::vector<Name> wanted, const std::set<Name>& down,
                                        const std::vector<metadata::VersionPtr>& versions) const {
  if (hidden_loss_ || record_.newest() == nullptr) return {};
  std::set<Name> broken;
  for (Name& name : wanted) {
    std::set<Name> more = broken;
    more.insert(std::move(name));
    const bool all_down = std::ranges::includes(down, more);
    const auto serves = [&](const auto& version) {
      return ServesWithout(*version, more, all_down);
    };
    if (std::ranges::all_of(versions, serves)) broken = std::move(more);
  }
  return broken;
}

}  // namespace clusterkit::sim
