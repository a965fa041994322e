// The order in which the replicas of a shard succeed its primary.

#ifndef CLUSTERKIT_BASE_SUCCESSOR_RANK_H_
#define CLUSTERKIT_BASE_SUCCESSOR_RANK_H_

#include <cstdint>
#include <tuple>

#include "clusterkit/types.h"

namespace clusterkit {

// Failovers, handovers by a primary and recoveries all compare replicas by this rank. An earlier
// field outweighs all later ones. A caller sets only the fields that matter to it: a recovery, for
// example, compares only the replicas' data.
struct SuccessorRank {
  bool synced = true;
  bool agrees = true;     // No comparison has found a difference in this copy.
  bool receives = false;  // Log entries still arrive, so no other replica is fresher.
  Epoch history = {};     // See Progress, with:
  uint64_t offset = 0;
  bool stays = true;      // Its node would keep a primary.
  bool preferred = true;  // Its node is in a zone that should lead.
  int64_t primaries = 0;  // That its node has. Fewer come first, as do a lower priority and id.
  int priority = 0;
  NodeId id = {};

  // The rank of a replica that may be elected, as the nodes of its shard see that replica.
  static SuccessorRank Of(const Progress& progress, int priority, const NodeId& id = {}) {
    return {.history = progress.history, .offset = progress.offset, .priority = priority, .id = id};
  }

  bool Precedes(const SuccessorRank& other) const {
    const auto merit = [](const SuccessorRank& of, const SuccessorRank& rival) {
      return std::tie(of.synced, of.agrees, of.receives, of.history, of.offset, of.stays,
                      of.preferred, rival.primaries, rival.priority, rival.id);
    };
    return merit(*this, other) > merit(other, *this);
  }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BASE_SUCCESSOR_RANK_H_
