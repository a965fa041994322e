// One version of the metadata that the voters of a cluster agree on.

#ifndef CLUSTERKIT_METADATA_VERSION_H_
#define CLUSTERKIT_METADATA_VERSION_H_

#include <compare>
#include <cstdint>
#include <memory>

#include "metadata/voter_list.h"

namespace clusterkit::metadata {

// Orders versions as Raft orders log entries.
struct Stamp {
  uint64_t term = 0;    // Of the controller that made the version.
  uint64_t number = 0;  // One more than that of the version which it follows.
  friend auto operator<=>(const Stamp&, const Stamp&) = default;
};

struct Content;

// There is no log: each version is the whole metadata. Immutable once it is shared.
struct Version {
  uint64_t cluster = 0;  // Drawn at the bootstrap.
  Stamp stamp;
  VoterList voters;
  std::shared_ptr<const Content> content;

  bool HasVoter(const MemberId& id) const { return voters.Has(id); }
};
using VersionPtr = std::shared_ptr<const Version>;

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_VERSION_H_
