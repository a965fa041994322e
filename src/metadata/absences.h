// For how long near peers have been away.

#ifndef CLUSTERKIT_METADATA_ABSENCES_H_
#define CLUSTERKIT_METADATA_ABSENCES_H_

#include <optional>

#include "absl/container/btree_map.h"
#include "membership/part.h"

namespace clusterkit::metadata {

class Absences : private Part {
 public:
  explicit Absences(const Parts& parts) : Part(parts) {}

  // Call it on each cron.
  void Update();
  // The peer has been away for longer than a restart or a short partition takes.
  bool Failed(const NodeId& peer) const;
  // The peer has been away for Options::RetireAfter(), or has failed and another node answers at
  // its address.
  bool Gone(const NodeId& peer) const;
  // The node that has the address of a peer that has failed.
  std::optional<NodeId> ReplacedBy(const NodeId& peer) const;
  bool Replaced(const NodeId& peer) const { return ReplacedBy(peer).has_value(); }
  absl::Duration AwayFor(const NodeId& peer) const;  // Zero while it is online.
  // For how long a node has been online, as far as this process has seen.
  absl::Duration PresentFor(const NodeId& node) const;

 private:
  absl::btree_map<NodeId, Instant> since_, present_since_;
  uint64_t edits_ = 0;  // NodeTable::edits() at the last Update().
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_ABSENCES_H_
