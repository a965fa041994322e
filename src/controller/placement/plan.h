// Where the copies and the primaries of shards belong: a pure function of a cluster's layout.
//
// It only plans. Its caller begins the steps, notes them in the layout as each step says, and asks
// again after each change. docs/internals/placement.md has the rules. All types are plain values.
// The functions keep no state and may be called from any thread; equal input gives equal output on
// every platform, whatever the order of nodes, shards and copies.

#ifndef CLUSTERKIT_CONTROLLER_PLACEMENT_PLAN_H_
#define CLUSTERKIT_CONTROLLER_PLACEMENT_PLAN_H_

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/placement.h"

namespace clusterkit::placement {

// A node of the cluster.
struct Member {
  NodeId id;
  std::string zone = {};  // Nodes of a zone fail together. Empty: the host is a zone of its own.
  std::string host = {};  // So do those of a host in that zone. Empty: a host of its own.
  int weight = 100;       // Its share of bytes and primaries, beside others'. 1 to kMaxWeight.
  int capacity = 1;       // How many copies it can hold. At least 1.
  bool online = true;
  // For how long it has been online, or away. Not negative. A caller that does not know, because it
  // has just started, counts an absence from its own start.
  absl::Duration since = absl::InfiniteDuration();
  bool leaving = false;  // It is to be emptied, and may go when no shard lists it.
  bool witness = false;  // It gets no copies, and is emptied if it has some.
  // For further copies, and those that are being filled. A copy needs twice its Shard::bytes.
  uint64_t free_bytes = UINT64_MAX;
  // It is not online, and a majority has found it failed. A shard that is left below
  // Policy::min_copies then gets another copy without the wait of Policy::node_timeout.
  bool failed = false;
  // Whether steps may make it a primary.
  enum class Primaries : uint8_t {
    kWanted,
    // Only if no node that wants primaries is online, or a primary has to go. It hands a shard over
    // as soon as such a node can take the shard.
    kLastResort,
    kNone,  // It keeps the primaries that it has.
  } primaries = Primaries::kWanted;
  friend bool operator==(const Member&, const Member&) = default;
};

struct Layout {
  std::vector<Member> nodes = {};  // At most kMaxNodes, with different ids.
  std::vector<Shard> shards = {};  // At most kMaxShards, with different ids.
  friend bool operator==(const Layout&, const Layout&) = default;
};

// List a copy on `node` as kFilling, set Shard::outgoing to `replaces`, and fill the copy.
struct AddCopy {
  NodeId node;
  std::optional<NodeId> replaces = {};  // Stays until a RemoveCopy names it.
  friend bool operator==(const AddCopy&, const AddCopy&) = default;
};

// Take the copy off the list, and then erase it. It is never the primary's.
struct RemoveCopy {
  NodeId node;
  friend bool operator==(const RemoveCopy&, const RemoveCopy&) = default;
};

// Set Shard::successor until `node` is the primary, or the attempt has failed.
struct HandOver {
  NodeId node;
  friend bool operator==(const HandOver&, const HandOver&) = default;
};

// List an empty shard with copies in sync on `nodes`, and move `slots` to it. Its Shard::split_from
// is set until the move has ended.
struct Split {
  ShardId new_shard;                  // Derived from the layout. Any other unused id will do.
  std::vector<NodeId> nodes = {};     // The first is the primary.
  std::vector<SlotRange> slots = {};  // The upper half.
  friend bool operator==(const Split&, const Split&) = default;
};

enum class Reason : uint8_t {
  kBelowMinCopies,  // Too few copies live for a safe write.
  kMissingCopy,     // The shard has fewer than Policy::copies.
  kNodeGone,        // A node has been away for Policy::replace_after.
  kNodeLeaving,
  kSurplus,  // The shard has its copies without this one, as at the end of a move.
  kSpread,   // Fewer copies will share a zone or a host.
  kTooFewShards,
  kBalance,
  kLoad,  // The primaries of a node have more than its share of the requests.
};

struct Step {
  ShardId shard;
  std::variant<AddCopy, RemoveCopy, HandOver, Split> action;
  Reason reason = Reason::kBalance;
  uint64_t bytes = 0;  // To be written to new copies. A split is taken to halve the data.
  friend bool operator==(const Step&, const Step&) = default;
};

// Something that an operator should know.
struct Finding {
  enum class Kind : uint8_t {
    kNoLivingCopy,    // `shards` have no copy in sync on a node that is online.
    kBelowMinCopies,  // `shards` have some, but fewer than Policy::min_copies.
    kLeaveRefused,    // Without `nodes`, `shards` could not have Policy::min_copies.
    kTooFewNodes,     // No node has room for a copy that `shards` lack.
    kCrowded,         // `shards` have two copies on a host, or use fewer zones than they might.
    kNodesAway,       // `nodes` are away, but not yet for Policy::replace_after.
    kPaused,
  } kind = Kind::kPaused;
  std::vector<NodeId> nodes = {};    // Ascending.
  std::vector<ShardId> shards = {};  // Ascending.
  std::string text = {};             // One line, with the way out if there is one.
  friend bool operator==(const Finding&, const Finding&) = default;
};

struct Plan {
  // To begin now. At most one for each shard, so they need no order. A step rests on the layout
  // that it was planned for: ask again instead of beginning it later.
  std::vector<Step> steps = {};
  std::vector<Finding> findings = {};  // At most one of each kind, the gravest first.
  int moves = 0;                       // Under way once the steps have begun.
  // What each of these moves may write from now on. Zero for no limit.
  uint64_t bytes_per_second_per_move = 0;
  // When the passing of time alone may next change the answer.
  absl::Duration ask_again_after = absl::InfiniteDuration();
  friend bool operator==(const Plan&, const Plan&) = default;
};

struct Forecast {
  std::vector<Step> steps = {};  // In order, without those that are under way.
  uint64_t bytes = 0;            // Their sum.
  // What Policy::bytes_per_second makes of these bytes. Zero without a limit.
  absl::Duration least_time = absl::ZeroDuration();
  Layout layout = {};                  // At rest.
  std::vector<Finding> findings = {};  // At rest.
};

// The steps to begin now. InvalidArgument, naming the value and what would be right, if the input
// breaks a rule above. A shard whose primary is away gets no step: failover is not planned here.
absl::StatusOr<Plan> NextSteps(const Layout& layout, const Policy& policy);

// A dry run: all steps until the cluster is at rest, as if it were not paused. It assumes that each
// step succeeds, that a primary that is away is succeeded, and that no node comes, goes or is away
// for longer than now. Steps that end in another order can lead to other choices. Fails as
// NextSteps() does.
absl::StatusOr<Forecast> PlanToRest(const Layout& layout, const Policy& policy);

// One line for an operator.
std::string Describe(Reason reason);
std::string Describe(const Step& step);
std::string Describe(const Finding& finding);
std::string Describe(const Forecast& forecast);

}  // namespace clusterkit::placement

#endif  // CLUSTERKIT_CONTROLLER_PLACEMENT_PLAN_H_
