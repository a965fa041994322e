// How versions of the metadata travel.

#ifndef CLUSTERKIT_SRC_CORE_RECORD_METADATA_REPLICATION_H_
#define CLUSTERKIT_SRC_CORE_RECORD_METADATA_REPLICATION_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "absl/container/btree_map.h"
#include "core/part.h"
#include "core/record/metadata_store.h"
#include "engine/record/difference.h"
#include "engine/record/note.h"

namespace clusterkit::record {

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

  MetadataReplication(const Platform& platform, MetadataStore& metadata)
      : Part(platform), metadata_(metadata) {}

  // Puts versions in the place of the note's differences, where this node has their base. Returns
  // false if a difference is not sound.
  bool Unpack(Note& note);
  // Notes what a known peer holds, and asks it for what it withholds.
  void OnNote(const NodeId& peer, const Note& note);
  void Untrack(const NodeId& peer) { held_.erase(peer); }
  // Call it after each input.
  void Remember();

  // The reverse of Unpack(). `stranger` is the note of a receiver that is not in the table.
  void Pack(Note& note, const NodeId& peer, const Note* stranger);

 private:
  struct Held {
    uint64_t committed = 0, accepted = 0;  // Marks. Zero in another cluster.
    bool wants_whole = false;
  };

  const Content* Find(uint64_t mark) const;
  Held HeldBy(const Note& note) const;
  bool NeedsWhole(const Note& note);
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

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_CORE_RECORD_METADATA_REPLICATION_H_
