// Which copies of a shard's data a safe write must reach, and which may be elected.
//
// A safe write is acknowledged only when every copy that could be elected has it. So it survives
// the loss of its primary. docs/safe_writes.md explains the idea to a host and to an operator.

#ifndef CLUSTERKIT_COPY_SET_H_
#define CLUSTERKIT_COPY_SET_H_

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "clusterkit/types.h"

namespace clusterkit {

// Names the data that a node holds, not the node. The host keeps the number with the data. Data
// that was lost takes its number with it, and what replaces it gets a new number.
struct CopyId {
  NodeId node;
  uint64_t number = 0;  // Never zero for a copy that takes part in safe writes.
  friend auto operator<=>(const CopyId&, const CopyId&) = default;
};

// No set has more members. Further replicas copy the data, too, but a safe write does not wait for
// them, and they cannot be elected.
inline constexpr size_t kMaxCopies = 16;

// The copies of one shard that may be elected. The primary proposes sets, and the voters keep them.
struct CopySet {
  // The epoch of the election that the proposing primary had won. Zero: there is no set.
  Epoch term;
  uint64_t version = 0;         // Grows with each set of a term.
  std::vector<CopyId> members = {};  // Ascending. Empty: any copy may be elected.
  // An operator had a copy elected that was in no set, or a voter go on without knowing the sets
  // there were. Safe writes from before may be lost. All later sets say so, too.
  bool tainted = false;

  // Any copy may be elected: there was never a set, or safe writes were switched off.
  bool open() const { return members.empty(); }
  bool Admits(const CopyId& copy) const {
    return open() || std::binary_search(members.begin(), members.end(), copy);
  }
  // Any copy of that node.
  bool AdmitsCopyAt(const NodeId& node) const {
    const auto copy = std::lower_bound(members.begin(), members.end(), CopyId{node});
    return open() || (copy != members.end() && copy->node == node);
  }
  friend bool operator==(const CopySet&, const CopySet&) = default;
  // A later set replaces an earlier one.
  static std::strong_ordering Compare(const CopySet& a, const CopySet& b) {
    if (const auto order = a.term <=> b.term; order != 0) return order;
    return a.version <=> b.version;
  }
};

// What a replica has told its primary, over the replication link of their hosts.
struct ConfirmedCopy {
  CopyId copy;
  // ShardCopies::term at the replica when it confirmed. So a confirmation is not taken for one of
  // the data of another primary.
  Epoch term;
  uint64_t offset = 0;  // It has everything up to here.
  friend bool operator==(const ConfirmedCopy&, const ConfirmedCopy&) = default;
};

// What a host has to know for safe writes.
struct ShardCopies {
  enum class State : uint8_t {
    // Switched off, here or at another node that has to take part, or the host has not named its
    // copy, or this node leads no data. See Options::safe_writes.
    kOff,
    kBeginning,  // The voters have not agreed yet to a set of copies under this primary.
    kReady,
    // Fewer copies than Options::min_copies follow the primary, or the voters have not agreed for
    // longer than Options::node_timeout.
    kTooFew,
  } state = State::kOff;
  // What a replica confirms it marks with this. Zero: it does not follow the leader of its shard.
  Epoch term;
  // Names `must_have`, and grows with each change of it. See ReplicationStatus::obeys_copies.
  uint64_t number = 0;
  // A write is safe when each of these copies has it. Ascending; this node's own copy is among
  // them.
  std::vector<CopyId> must_have;
  CopySet agreed;  // The set that a majority of the voters has accepted last.
  friend bool operator==(const ShardCopies&, const ShardCopies&) = default;

  // Up to which offset all writes are safe. Empty: none is, for want of copies or of agreement.
  // `own`: how far the data of this primary has come.
  std::optional<uint64_t> SafeUpTo(const NodeId& self, uint64_t own,
                                   const std::vector<ConfirmedCopy>& confirmed) const;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_COPY_SET_H_
