// For how long the copies at each node have lately held up the writes of one process.

#ifndef CLUSTERKIT_SRC_ENGINE_HOSTED_HOLDUPS_H_
#define CLUSTERKIT_SRC_ENGINE_HOSTED_HOLDUPS_H_

#include <cstdint>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/time/time.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "engine/record/note.h"

namespace clusterkit::record {

// Each node has an account of lost time, which drains at a fiftieth of the passing time. So a node
// that costs the writes less than 2 % of the time is never reported for long. One standstill adds
// two thirds of Holdup::kTooMuch at most, however long it lasts: one pause is an accident.
//
// Thread-compatible. Keeps one account for each node that has lately been late.
class Holdups {
 public:
  // `slow_after`: see PlacementOptions. All amounts of time are multiples of it.
  explicit Holdups(absl::Duration slow_after) : slow_after_(slow_after) {}

  absl::Duration slow_after() const { return slow_after_; }
  absl::Duration longest_standstill() const { return 6 * slow_after_; }
  // Ascending. Returns those that are new.
  std::vector<NodeId> OnSetAside(std::vector<NodeId> nodes);
  bool IsSetAside(const NodeId& node) const;

  // A write has waited for the node alone since then. Waits in several shards count once.
  void OnLate(const NodeId& node, Instant since, Instant now);
  // A copy at the node has come further, which ends its standstill. Under overload a
  // standstill counts a quarter.
  void OnProgress(const NodeId& node, Instant now, bool overloaded = false);
  // The node says that a call of its state machine has held it, which would do the same to any
  // other node.
  void Excuse(const NodeId& node, Instant now);

  std::vector<Holdup> Report(Instant now);

 private:
  struct Account {
    absl::Duration lost, longest;
    Instant drained;
    absl::Duration standstill;  // Is added to `lost` when it has ended.
    Instant counted = Instant::InfinitePast();
  };

  absl::Duration level() const { return slow_after_ * 3 / 2; }
  static void Drain(Account& account, Instant now);

  const absl::Duration slow_after_;
  std::vector<NodeId> aside_;
  absl::btree_map<NodeId, Account> accounts_;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_ENGINE_HOSTED_HOLDUPS_H_
