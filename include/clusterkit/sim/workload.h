// A host's own service on the simulated nodes of a run.
//
// The constructor of a workload attaches it: it sets the cluster's host factory, so that each
// start of a node gets an Observer of the service's, which may talk over Cluster::NewTransport
// and wait with Cluster::After. Faults of the host reach it through the functions below, and at
// the end it says which of its own promises were broken.

#ifndef CLUSTERKIT_SIM_WORKLOAD_H_
#define CLUSTERKIT_SIM_WORKLOAD_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/options.h"
#include "clusterkit/sim/cluster.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"

namespace clusterkit::sim {

// One line of a script: a command, words and name=value pairs.
//
//   crash p1 p2 lose
//   cluster primaries=3 node-timeout=2s
class Command {
 public:
  static Command Parse(const std::string& line);

  const std::string& name() const { return name_; }
  const std::vector<std::string>& words() const { return words_; }  // Without name=value.
  const std::map<std::string, std::string>& named() const { return named_; }

  // InvalidArgument, with the place, if the word is missing.
  absl::StatusOr<std::string> Word(size_t index, const char* what) const;
  bool HasWord(const std::string& word) const;
  std::string Named(const std::string& name, const std::string& otherwise) const;
  absl::StatusOr<int64_t> Number(const std::string& name, int64_t otherwise) const;
  absl::StatusOr<absl::Duration> Time(const std::string& name, absl::Duration otherwise) const;
  // on, yes, up; or off, no, down.
  absl::StatusOr<bool> Switch(const std::string& name, bool otherwise) const;

 private:
  std::string name_;
  std::vector<std::string> words_;
  std::map<std::string, std::string> named_;
};

absl::StatusOr<absl::Duration> ParseTime(const std::string& text);
absl::StatusOr<bool> ParseSwitch(const std::string& text);
// "0-100,200"
absl::StatusOr<SlotSet> ParseSlots(const std::string& text);
// Reads what options a cluster or node is to have: node-timeout=2s, full-coverage=off, ...
absl::Status ApplyOptions(const Command& command, Options& options);

// What all checkers share: the violations that they found, and the excuses that they used.

// A broken rule, in words. A rule keeps its name; a run is repeated and shortened by it.
struct Violation {
  std::string rule;
  std::string text;
};
using Violations = std::vector<Violation>;
// The names of excuses that have suppressed a violation: see docs/internals/testing.md.
using Excuses = std::set<std::string>;

class Checker {
 public:
  explicit Checker(std::string rule) : rule_(std::move(rule)) {}
  virtual ~Checker() = default;
  const std::string& rule() const { return rule_; }
  // The first of them; what is broken once is often broken many times.
  const Violations& violations() const { return violations_; }
  // How often there was something to check. A checker that saw nothing proves nothing.
  uint64_t seen() const { return seen_; }
  const Excuses& excuses() const { return excuses_; }

  // For texts: what to call a node, and what to say of when. Without them: its id, and nothing.
  using NameOf = std::function<std::string(const NodeId&)>;
  using TimeNow = std::function<std::string()>;
  void SetNames(NameOf name_of, TimeNow time_now);

 protected:
  void Saw() { ++seen_; }
  std::string Who(const NodeId& id) const;
  void Report(std::string text);
  void Suppressed(const std::string& excuse) { excuses_.insert(excuse); }

 private:
  static constexpr size_t kMostKept = 20;
  const std::string rule_;
  NameOf name_of_;
  TimeNow time_now_;
  uint64_t seen_ = 0;
  Violations violations_;
  Excuses excuses_;
};

class Workload {
 public:
  virtual ~Workload() = default;

  // --- Faults ---------------------------------------------------------------------------------
  // The data thread of a node hangs until it is told to go on, or its process ends. The node itself
  // runs.
  virtual void SetHostAlive(const Name& name, bool alive);
  virtual bool HostAlive(const Name& name) const;
  // The data of a node is gone, or complete again (as if restored). Also while it does not run.
  virtual void SetDataPresent(const Name& name, bool present);
  // Keeps a copy of the data as it is now; and goes back to it, while the node does not run. False:
  // there is none, or the service takes no snapshots, and nothing happened.
  virtual void TakeSnapshot(const Name& name);
  virtual bool RollBack(const Name& name);

  // True: the cluster has to heal by itself, and the campaign plays no operator that repairs it.
  virtual bool Unattended() const { return false; }

  // An old state file of the node came back. As a voter the node has forgotten what it promised
  // since.
  virtual void OnStateRestored(const Name& name);
  // An operator had the node serve what it has, although data is missing there, or perhaps is.
  virtual void OnOverruled(const Name& name);

  // --- Questions ------------------------------------------------------------------------------
  // What a node's data really is; empty if the service does not replicate.
  virtual std::optional<Progress> ProgressOf(const Name& name) const;
  // How long ago, by its clock, a replica last heard of the primary that it follows. Infinite: not
  // since it follows it, or since its process began. Empty if the service does not tell.
  virtual std::optional<absl::Duration> AgeOf(const Name& name) const;
  // The number of a node's copy (see CopyId); empty if the service does not tell.
  virtual std::optional<uint64_t> CopyOf(const Name& /*name*/) const { return std::nullopt; }
  // Whether the host keeps its own record of who serves a slot that moves. A view may then show a
  // slot that the host has given away, and `one-server` is not checked for slots that have moved.
  virtual bool GuardsMovingSlots() const { return false; }
  // The faults are over and the nodes agree: what does not hold now never will. Asked once, and
  // may advance the cluster.
  virtual void AtRest();
  // Own promises broken so far.
  virtual Violations violations() const;
  // Counted, but not promised by asynchronous replication. Complete after AtRest.
  struct Writes {
    uint64_t acknowledged = 0, lost = 0;
  };
  virtual Writes CountWrites() const;

  // --- Excuses --------------------------------------------------------------------------------
  // These slots may get an owner that lacks their data, and the run accepts that. `excuse` is the
  // name for excuses().
  virtual void OnSlotsReassigned(const SlotSet& slots, const std::string& excuse);
  // The excuses without which violations() would hold more.
  virtual Excuses excuses() const;
};

using WorkloadFactory = std::function<std::unique_ptr<Workload>(Cluster&)>;

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_WORKLOAD_H_
