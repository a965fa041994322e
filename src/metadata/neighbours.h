// The links of a cluster with metadata.

#ifndef CLUSTERKIT_METADATA_NEIGHBOURS_H_
#define CLUSTERKIT_METADATA_NEIGHBOURS_H_

#include <cstddef>
#include <cstdint>
#include <tuple>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "clusterkit/message.h"
#include "membership/part.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

// Neighbours decides to which members this node has links.
//
// In a mesh these are all, and so they are for a voter. In a sparse cluster another node needs the
// voters, the nodes of its shards and of its slot moves, and some contacts for a while.
class Neighbours : private Part {
 public:
  static constexpr int kSearched = 3;  // So many members at a time, while no majority is in reach.
  static constexpr size_t kMostGossip = 128;

  Neighbours(const Parts& parts, const MetadataStore& metadata);

  bool IsFar(const NodeId& node) const;
  // See Protocol::WhomItConcerns().
  std::vector<NodeId> Concerned(const NodeId& node) const;
  bool votes() const { return votes_; }
  bool searches() const { return searches_; }

  // Call it with each new version, before the table follows that version. At a voter of a sparse
  // cluster it returns the nodes whose own entries or shards have changed.
  std::vector<NodeId> OnApplied();
  // Keeps a link to a member for two node timeouts, and while this node searches.
  void Contact(const NodeId& member);
  // Links to all members for a while, as a recovery needs. Returns whether each member has spoken
  // or has had its time, and none has a later commit.
  bool Survey();
  void OnCron();
  // Returns the peers that have become near or far.
  std::vector<NodeId> Advance();
  // The node gives up the metadata.
  void End();

  // The gossip of a ping, or of its answer, in a sparse cluster.
  std::vector<GossipEntry> GossipFor(const NodeId& peer, bool peer_searches);

 private:
  void Choose();
  void Keep(const NodeId& member);
  void Search();

  const Parts& parts_;
  const MetadataStore& metadata_;
  std::shared_ptr<const Content> followed_ = std::make_shared<Content>();  // By OnApplied().
  std::vector<NodeId> voters_;  // Of the applied and of the accepted version. Ascending.
  bool votes_ = false;
  bool all_ = true;
  absl::btree_set<NodeId> needed_;             // Unless `all_`.
  absl::btree_map<NodeId, Instant> contacts_;  // Until when.
  std::vector<NodeId> searched_;
  Instant all_since_ = now_;
  Instant surveys_until_ = Instant::InfinitePast();
  // What Choose() went by: the accepted and the shown version, the marks, and the own details.
  std::tuple<Stamp, Stamp, std::shared_ptr<const OpenSlots>, uint64_t> chosen_by_;
  bool must_choose_ = false, must_relink_ = true;
  bool searches_ = false;
  Instant next_search_ = now_ + options_.RoundLength();
  absl::btree_map<NodeId, NodeId> last_gossiped_;  // By the voter that was told.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_NEIGHBOURS_H_
