// Which nodes have lately failed at their work, at the controller.

#ifndef CLUSTERKIT_HEALTH_BACK_OFFS_H_
#define CLUSTERKIT_HEALTH_BACK_OFFS_H_

#include <cstdint>

#include "absl/container/btree_map.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "health/thresholds.h"
#include "metadata/content.h"

namespace clusterkit::health {

// A node that has lost a primary, has not taken one over, or has had a group's slots taken from it
// backs off. Otherwise the node would get its share back at once, again and again.
//
// Thread-compatible. Keeps at most one entry for each member.
class BackOffs {
 public:
  explicit BackOffs(const Options& options) : options_(options) {}  // Outlives this.

  // Further failures while the node backs off belong to the same incident.
  void Begin(const NodeId& node, Instant now) {
    Entry& entry = entries_[node];
    if (now < entry.until) return;
    const absl::Duration longest = kLongestDistrust * options_.node_timeout;
    entry.incidents = now - entry.until < longest ? entry.incidents + 1 : 1;
    entry.since = now;
    entry.until = now + BackOff(options_.node_timeout, entry.incidents, longest);
  }
  bool Has(const NodeId& node, Instant now) const {
    const auto found = entries_.find(node);
    return found != entries_.end() && now < found->second.until;
  }
  // Leaves out the back-offs of this instant, which depend on the order of the decisions in it.
  bool HadBefore(const NodeId& node, Instant now) const {
    return Has(node, now) && entries_.at(node).since < now;
  }
  void Tidy(const metadata::Content& content) {
    absl::erase_if(entries_, [&](const auto& one) { return content.Find(one.first) == nullptr; });
  }

 private:
  struct Entry {
    Instant since, until = Instant::InfinitePast();
    uint64_t incidents = 0;
  };

  const Options& options_;
  absl::btree_map<NodeId, Entry> entries_;
};

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_HEALTH_BACK_OFFS_H_
