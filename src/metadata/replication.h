// How versions of the metadata travel.

#ifndef CLUSTERKIT_METADATA_REPLICATION_H_
#define CLUSTERKIT_METADATA_REPLICATION_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "absl/container/btree_map.h"
#include "membership/part.h"
#include "metadata/control_message.h"
#include "metadata/difference.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

// MetadataReplication decides in which form versions of the metadata travel.
//
// A version goes as its difference from a content that the receiver has named, if this node
// remembers that content. Otherwise it goes whole. A whole version of a sparse cluster is large, so
// it is withheld until the receiver asks, and a node asks one peer at a time.
class MetadataReplication : private Part {
 public:
  // How many contents a node remembers. A peer that is further behind needs the whole version.
  static constexpr size_t kKeptByVoter = 128;
  static constexpr size_t kKeptInMesh = 8, kKeptIfSparse = 2;

  MetadataReplication(const Parts& parts, MetadataStore& metadata)
      : Part(parts), metadata_(metadata) {}

  // Puts versions in the place of the message's differences, where this node has their base.
  // Returns false if a difference is not sound.
  bool Unpack(ControlMessage& message);
  // Notes what a known peer holds, and asks it for what it withholds.
  void OnMessage(const NodeId& peer, const ControlMessage& message);
  void Untrack(const NodeId& peer) { held_.erase(peer); }
  // Call it after each input.
  void Remember();

  // The reverse of Unpack(). `stranger` is the message of a receiver that is not in the table.
  void Pack(ControlMessage& message, const NodeId& peer, const ControlMessage* stranger);

 private:
  struct Held {
    uint64_t committed = 0, accepted = 0;  // Marks. Zero in another cluster.
    bool wants_whole = false;
  };

  const Content* Find(uint64_t mark) const;
  Held HeldBy(const ControlMessage& message) const;
  bool NeedsWhole(const ControlMessage& message);
  DifferencePtr DifferenceOf(const VersionPtr& version, const Content& base);

  MetadataStore& metadata_;
  History history_;
  std::pair<Stamp, Stamp> remembered_;  // Committed and accepted.
  absl::btree_map<NodeId, Held> held_;
  // The last that were made. Most peers need the same.
  std::deque<DifferencePtr> differences_;
  std::optional<std::pair<NodeId, Instant>> asked_;
  bool request_sent_ = false;  // Each request is answered with a whole version.
  std::optional<std::pair<Stamp, Instant>> behind_;  // Since when, with that commit.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_REPLICATION_H_
