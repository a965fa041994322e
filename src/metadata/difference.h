// A version of the metadata, told by how it differs from an earlier one.

#ifndef CLUSTERKIT_METADATA_DIFFERENCE_H_
#define CLUSTERKIT_METADATA_DIFFERENCE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "metadata/content.h"
#include "metadata/version.h"

namespace clusterkit::metadata {

struct Difference {
  uint64_t base = 0;  // Content::mark of the content that it is to be applied to.
  Version changed;    // Its content has only the members and shards that are new or differ.
  std::vector<NodeId> members_gone = {};
  std::vector<NodeId> hosted_gone = {};  // By their stored ids, which only Add() can convert.
  std::vector<ShardId> shards_gone = {};
  bool same_departed = false, same_config = false;  // Then `changed` leaves them out.
};
using DifferencePtr = std::shared_ptr<const Difference>;

Difference Subtract(const Version& version, const Content& base);
// Applies the difference to `base`. Returns null if the resulting version is not sound.
// REQUIRES: `base` is sound. For `index`, see IsSound().
VersionPtr Add(const Content& base, const Difference& difference,
               const ShardIndex* index = nullptr);

// The latest contents of the metadata, by their marks. They share what they have in common.
// Thread-compatible.
class History {
 public:
  // Forgets all but the latest `most`.
  void Remember(const std::shared_ptr<const Content>& content, size_t most);
  const Content* Find(uint64_t mark) const;  // Null for zero.

 private:
  std::deque<std::shared_ptr<const Content>> contents_;  // The latest first.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_DIFFERENCE_H_
