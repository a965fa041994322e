// For how long peers have been away.

#ifndef CLUSTERKIT_CORE_RECORD_ABSENCES_H_
#define CLUSTERKIT_CORE_RECORD_ABSENCES_H_

#include "absl/container/btree_map.h"
#include "core/part.h"

namespace clusterkit::record {

class Absences : private Part {
 public:
  explicit Absences(const Platform& platform) : Part(platform) {}

  // Call it on each cron.
  void Update();
  // The peer has been away for longer than a restart or a short partition takes.
  bool Failed(const NodeId& peer) const;
  // The peer has been away for Options::RetireAfter(), or has failed and another node answers at
  // its address.
  bool Gone(const NodeId& peer) const;

 private:
  absl::Duration AwayFor(const NodeId& peer) const;

  absl::btree_map<NodeId, Instant> since_;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_CORE_RECORD_ABSENCES_H_
