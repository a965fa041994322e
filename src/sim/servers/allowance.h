// Keeps the faults of a run within what the manual promises to survive without an operator.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_ALLOWANCE_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_ALLOWANCE_H_

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "sim/servers/record_watch.h"

namespace clusterkit::sim {

// The decisions are made when a step runs, so any part of a script stays within the promise, too.
class Allowance {
 public:
  // Both outlive this, and `all` has no machine yet.
  Allowance(Deployment& all, const RecordWatch& record) : all_(all), record_(record) {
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
  // `versions`: those of RecordWatch::Possible(), or of WithLateSets().
  std::set<Name> MayStayBroken(std::vector<Name> wanted, const std::set<Name>& down,
                               const std::vector<record::VersionPtr>& versions) const;
  // The versions with the in-sync sets that their primaries have got agreed since. Whatever else
  // the cluster has decided meanwhile excuses nothing. `led_by`: only the primaries there count.
  std::vector<record::VersionPtr> WithLateSets(std::vector<record::VersionPtr> versions,
                                               const std::set<Name>* led_by = nullptr) const;

 private:
  // Empty if the node is lost.
  Name Keeper(const NodeId& id) const;
  bool IsIntact(const CopyId& copy, const record::Row& row, const record::Content& content) const;
  bool SurvivesLoss(const record::Version& version) const;
  bool ServesWithout(const record::Version& version, const std::set<Name>& broken,
                     bool all_down) const;

  Deployment& all_;
  const RecordWatch& record_;
  std::set<NodeId> lost_;
  std::map<Name, int> starts_;
  bool hidden_loss_ = false, removing_ = false, restarts_ = false;
  std::optional<Instant> whole_since_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_ALLOWANCE_H_
