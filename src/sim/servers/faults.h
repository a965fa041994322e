// The faults of machines and links in a run of servers: their beginning and their end.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_FAULTS_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_FAULTS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "clusterkit/sim/workload.h"
#include "sim/servers/metadata_checker.h"

namespace clusterkit::sim {

// Keeps the faults of a run within what the manual promises to survive without an operator.
//
// The decisions are made when a step runs, so any part of a script stays within the promise, too.
class Allowance {
 public:
  // Both outlive this, and `all` has no machine yet.
  Allowance(Deployment& all, const MetadataChecker& record) : all_(all), record_(record) {
    all.cluster.AddStartSink([this](const Name& name) { ++starts_[name]; });
  }

  // Call it every 100 ms. `calm`: no fault is in force.
  void Watch(bool calm);

  // Whether one more disk or machine may be lost: all earlier losses have been made up for.
  bool MayLose() const;
  // The node has lost its state.
  void OnLost(const Name& name);
  // The cluster has been whole for a second, with no fault.
  bool Steady() const;
  // A copy or a vote is void in a way that the metadata does not show.
  void OnHiddenLoss() {
    hidden_loss_ = true;
    whole_since_.reset();
  }
  bool founded() const { return record_.newest() != nullptr; }
  bool hidden_loss() const { return hidden_loss_; }
  // While an operator removes a node, the cluster does not count as whole.
  // The script may restart a process that has data.
  void ExpectRestarts() { restarts_ = true; }
  void set_removing(bool removing) { removing_ = removing; }

  // As many of `wanted` as may stay broken for ever. The others are a majority of the voters. They
  // hold an in-sync copy of each shard, and either min_copies copies, or the broken nodes are down.
  // `versions`: those of MetadataChecker::Possible(), or of WithLateSets().
  std::set<Name> MayStayBroken(std::vector<Name> wanted, const std::set<Name>& down,
                               const std::vector<metadata::VersionPtr>& versions) const;
  // The versions with the in-sync sets that their primaries have got agreed since. Whatever else
  // the cluster has decided meanwhile excuses nothing. `led_by`: only the primaries there count.
  std::vector<metadata::VersionPtr> WithLateSets(std::vector<metadata::VersionPtr> versions,
                                                 const std::set<Name>* led_by = nullptr) const;

 private:
  // Empty if the node is lost.
  Name Keeper(const NodeId& id) const;
  bool IsIntact(const CopyId& copy, const metadata::ShardDescriptor& shard) const;
  bool SurvivesLoss(const metadata::Version& version) const;
  bool ServesWithout(const metadata::Version& version, const std::set<Name>& broken,
                     bool all_down) const;

  Deployment& all_;
  const MetadataChecker& record_;
  std::set<NodeId> lost_;
  std::map<Name, int> starts_;
  bool hidden_loss_ = false, removing_ = false, restarts_ = false;
  std::optional<Instant> whole_since_;
};

class Faults {
 public:
  // Both outlive this.
  Faults(Deployment& all, Allowance& allowance) : all_(all), allowance_(allowance) {}

  // Begins a fault, which ends after `for=`, or else with HealAllBut(). It has no effect if the
  // allowance forbids it. REQUIRES: the step has its form, and its nodes exist.
  void Strike(const Command& step);
  // The faults at these machines and on their links to other nodes stay, and all others end.
  void HealAllBut(const std::set<Name>& broken);
  // Starts the processes that have ended at machines without a fault. Call it regularly.
  void Supervise();
  // The machine is gone for good.
  void Abandon(const Name& name);
  // The machine starts with empty disks, and its snapshot is of no use any more.
  void Wipe(const Name& name);

  bool calm() const;
  bool gone(const Name& name) const { return gone_.contains(name); }
  const std::set<Name>& gone() const { return gone_; }
  // At any time of the run so far.
  size_t wrong_clocks() const { return wrong_clocks_.size(); }
  bool clock_was_behind() const { return clock_was_behind_; }
  size_t count() const { return count_; }  // A fault counts once for each node that it names.
  // Those without a process that can run.
  std::set<Name> Down() const;
  // Called when a disk has gone back in time.
  std::function<void(const Name&)> on_old_disk = [](const Name&) {};
  std::function<void()> on_full_disk = [] {};

 private:
  using Pair = std::pair<Name, Name>;

  bool MayEnd(const Name& name);
  bool StrikeProcess(const Command& step, const Name& name);
  bool StrikeDisk(const Command& step, const Name& name);
  bool LoseDisk(const Command& step, const Name& name);
  std::vector<Pair> StrikeLinks(const Command& step);
  void MendMachine(const Name& name);
  void MendLink(const Pair& pair);

  Deployment& all_;
  Allowance& allowance_;
  // Each with the number of the last fault there, whose end alone mends it.
  std::map<Name, uint64_t> machines_;
  std::map<Pair, uint64_t> links_;
  uint64_t struck_ = 0;
  size_t count_ = 0;
  std::set<Name> gone_;
  std::map<Name, std::optional<PersistentState>> snapshots_;
  std::set<Name> wrong_clocks_;
  std::optional<Name> failing_calls_;
  bool rolled_back_ = false, clock_was_behind_ = false;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_FAULTS_H_
