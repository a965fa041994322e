// Many clusters, each with its own faults, and the question whether every promise was kept.
//
// A run: a cluster forms, the steps of a script happen to it while checkers watch, then the faults
// end, and it has to come together within a bound. A failed run is repeated exactly by its script,
// and Minimise makes that short enough to read. docs/internals/testing.md tells how.
//
// Hosts run their own service in it: see workload.h. For one around a state machine,
// servers.h has it all.

#ifndef CLUSTERKIT_SIM_CAMPAIGN_H_
#define CLUSTERKIT_SIM_CAMPAIGN_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/event.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/sim/workload.h"

namespace clusterkit::sim {

// What happens to a cluster in one run: a line that describes it, and timed actions.
//
//   cluster seed=17 primaries=3 replicas=4 uneven=on node-timeout=800ms latency=2ms jitter=3ms
//   +1.250000s crash p1 lose
//   +1.700000s partition {p1 r2 | p2}
//   +2.000000s arm vote crash $node lose ; 30ms restart $node
//   +9.000000s settle
//
// Drawn from a seed, kept as text, run again, shortened. Times count from the moment at which the
// cluster has formed. Actions are those of actions.h, and two more:
//   settle                    the faults stay as they are until whatever can heal in spite of them
//                             must have healed, which is then checked
//   arm EVENT ACTION          waits for the next vote that is granted, election that starts, or
//     [; TIME ACTION]...      win, and strikes at that very moment; $node is where it happened.
//                             What follows a semicolon comes so much later.

struct FaultScript {
  struct Step {
    absl::Duration at;
    std::string line;
  };
  std::string cluster;
  std::vector<Step> steps;  // Ascending by time.
  // What ParseScript has changed, because the script is of a mode that no longer exists.
  std::vector<std::string> notices = {};
};

std::string FormatScript(const FaultScript& script);
// InvalidArgument, with the line: an unknown action, key, word or node, or a value of the wrong
// kind. A word that begins with # begins a comment. Empty lines, tabs and CRLF make
// no difference. Whether an action applies to the state of its node shows when it runs.
absl::StatusOr<FaultScript> ParseScript(const std::string& text);

// What a script is drawn from: partition, crash, slow-disk, forget, ...
struct FaultKind {
  std::string name;
  std::string what;
};
const std::vector<FaultKind>& FaultKinds();
// Of the script, as its first line names them. InvalidArgument: unknown name.
absl::StatusOr<std::vector<FaultKind>> KindsOf(const FaultScript& script);

struct DrawOptions {
  // Usual size of a cluster; one seed in twenty makes one of up to 50 shards, unless it is off.
  int most_nodes = 12;
  bool large = true;
  absl::Duration length = absl::Seconds(12);  // From the first fault to the last.
  // Empty: drawn too, sometimes all of them, sometimes a few, often a single one.
  std::vector<std::string> kinds = {};
  // Every cluster has safe writes, and a replica at least. Otherwise four in ten have safe writes.
  bool safe_writes = false;
  // A cluster with a record is sparse however small it is (see Options::max_mesh_nodes), and two in
  // three have only three voters.
  bool sparse = false;
  bool use_record = false;  // Clusters without safe writes have Options::use_record.
};
FaultScript DrawScript(uint64_t seed, const DrawOptions& options = {});

// Which branches of the protocol a run, or many, went through.
class Coverage {
 public:
  // Each branch that is known to exist, in an order fit for printing: "election: won",
  // "vote refused: stale claim". `required`: a campaign that never saw it proves too little.
  struct Branch {
    std::string name;
    bool required = false;
  };
  static const std::vector<Branch>& Known();

  void OnEvent(const Event& event);
  void OnFrame(const Frame& frame);
  void Count(const std::string& branch, uint64_t times = 1) {
    if (times > 0) counts_[branch] += times;
  }
  void Merge(const Coverage& other);

  std::map<std::string, uint64_t> Counts() const;
  // Required, but never seen.
  std::vector<std::string> Missing() const;
  // A table with every known branch and what else was counted.
  std::string Table() const;

 private:
  std::map<std::string, uint64_t> counts_;
  // Frames are many: counted by number, named when asked.
  uint64_t hellos_ = 0, goodbyes_ = 0;
  std::array<uint64_t, kMessageKinds> messages_{};
};

struct SimulatedService;  // See servers.h.

struct RunOptions {
  // Null: DataPlane.
  WorkloadFactory workload;
  // Fill RunResult::trace.
  bool trace = false;
  // With the decisions of each node (trace.h), also those that changed nothing: a lot.
  bool decisions = false;
  // For a script of servers, instead of `workload`. It outlives the call. Null: SimulatedService().
  const SimulatedService* service = nullptr;
};

struct RunResult {
  Violations violations;
  Coverage coverage;
  Workload::Writes writes;
  absl::Duration doubled;        // Two nodes served one slot.
  absl::Duration healed_after;   // The last fault ended.
  absl::Duration healing_bound;  // What it was allowed.
  absl::Duration length;         // Virtual, of the whole run.
  size_t nodes = 0;
  uint64_t frames = 0;
  // Of every frame sent: when, from whom, to whom, how long. Equal runs have equal digests.
  uint64_t digest = 0;
  std::string trace;  // One line for each step and each event, or decision.
  // The run is excused if this is not empty: without these excuses it would have broken a rule.
  Excuses excuses = {};
  bool repaired = false;  // The cluster did not heal by itself, and the simulated operator acted.
  // Of servers: the longest that a call has waited since the step `measure`. Zero without that
  // step.
  absl::Duration longest_pause = absl::ZeroDuration();
  std::vector<std::string> left_out = {};  // Of servers: the steps that did nothing, and why.
};

// The same script gives the same result, byte for byte.
RunResult RunScript(const FaultScript& script, const RunOptions& options = {});

// How long after the end of the last fault a cluster may take to be whole again.
absl::Duration HealingBound(const Options& options);

// A script with as few steps as can be found that still breaks `rule`. `still_running` is told of
// each attempt: steps left, attempts made; false stops the search.
FaultScript Minimise(const FaultScript& script, const std::string& rule,
                     const RunOptions& options = {},
                     const std::function<bool(size_t, int)>& still_running = nullptr);

// Sums up runs.
class CampaignReport {
 public:
  void Add(const FaultScript& script, const RunResult& result);
  void Merge(const CampaignReport& other);

  uint64_t runs() const { return runs_; }
  uint64_t failed() const { return failed_; }
  // Runs with RunResult::excuses, and with RunResult::repaired.
  uint64_t excused() const { return excused_; }
  uint64_t repaired() const { return repaired_; }
  const Coverage& coverage() const { return coverage_; }
  // What was exercised: runs, virtual node-hours, the shares of excused and of repaired runs, and
  // for each kind of fault, from the runs that had no other, writes lost and time with two servers.
  std::string Table() const;

 private:
  struct Row {
    uint64_t runs = 0, steps = 0;
    Workload::Writes writes;
    absl::Duration doubled;
    double slowest = 0;  // Healing, as a share of what was allowed.
    absl::Duration pause;
    void Add(const Row& other);
  };
  uint64_t runs_ = 0, failed_ = 0, frames_ = 0;
  absl::Duration time_, node_time_;
  Coverage coverage_;
  std::map<std::string, Row> rows_;
  uint64_t excused_ = 0, repaired_ = 0;
  std::map<std::string, uint64_t> runs_by_excuse_;
  std::map<std::string, Row> server_rows_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_CAMPAIGN_H_
