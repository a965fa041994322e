// One version of the metadata that the voters of a cluster agree on.

#ifndef CLUSTERKIT_MODEL_RECORD_VERSION_H_
#define CLUSTERKIT_MODEL_RECORD_VERSION_H_

#include <algorithm>
#include <compare>
#include <cstdint>
#include <memory>
#include <vector>

#include "clusterkit/types.h"

namespace clusterkit::record {

// Orders versions as Raft orders log entries.
struct Stamp {
  uint64_t term = 0;    // Of the controller that made the version.
  uint64_t number = 0;  // One more than that of the version which it follows.
  friend auto operator<=>(const Stamp&, const Stamp&) = default;
};

// A node draws its `life` when it begins to keep the metadata, and again whenever it may have
// forgotten a promise. So a node with a lost or restored disk is not the voter that it was.
struct Seat {
  NodeId node;
  uint64_t life = 0;
  friend auto operator<=>(const Seat&, const Seat&) = default;
};

struct Content;

// There is no log: each version is the whole metadata. Immutable once it is shared.
struct Version {
  uint64_t cluster = 0;  // Drawn at the founding.
  Stamp stamp;
  std::vector<Seat> voters;  // Ascending.
  std::shared_ptr<const Content> content;

  bool HasVoter(const Seat& seat) const { return std::ranges::binary_search(voters, seat); }
};
using VersionPtr = std::shared_ptr<const Version>;

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_MODEL_RECORD_VERSION_H_
