// For how long the copies at each node have lately held up the writes of one process.

#ifndef CLUSTERKIT_SRC_ENGINE_HOSTED_HOLDUPS_H_
#define CLUSTERKIT_SRC_ENGINE_HOSTED_HOLDUPS_H_

#include <cstdint>
#include <span>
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
// Where all links lose packets or all disks stall, the nodes are late in turn. So a node is
// reported only for what it has lost in about ten minutes beyond three times the loss of its peers:
// the other copies of its shards. In that comparison a standstill weighs once more for each second
// that the node has lost in about the last ten, so that a slow node soon outweighs scattered noise.
//
// Thread-compatible. Keeps one account for each node that has lately been late, and for its peers.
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
  // `copies`: the nodes with which the node was compared.
  void OnLate(const NodeId& node, std::span<const NodeId> copies, Instant since, Instant now);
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
    absl::Duration recent;                     // Lost time, which fades in seconds.
    absl::Duration history, history_of_peers;  // Weighted lost time, which fades in minutes.
    Instant drained;
    absl::Duration standstill;  // Is added to `lost` when it has ended.
    std::vector<NodeId> peers;  // Of that standstill.
    Instant counted = Instant::InfinitePast();
  };

  absl::Duration level() const { return slow_after_ * 3 / 2; }
  Account& Drained(const NodeId& node, Instant now);

  const absl::Duration slow_after_;
  std::vector<NodeId> aside_;
  absl::btree_map<NodeId, Account> accounts_;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_ENGINE_HOSTED_HOLDUPS_H_
