// The faults of machines and links in a run of servers: their beginning and their end.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_FAULTS_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_FAULTS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "clusterkit/sim/command.h"
#include "sim/servers/allowance.h"

namespace clusterkit::sim {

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
