// Probing chooses the watchers of this node, and carries out what QuickDetector decides.

#ifndef CLUSTERKIT_HEALTH_PROBING_H_
#define CLUSTERKIT_HEALTH_PROBING_H_

#include <cstdint>
#include <string_view>
#include <vector>

#include "health/quick_detector.h"
#include "membership/links.h"
#include "membership/part.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

class Probing : private Part {
 public:
  Probing(const Parts& parts, MetadataStore& metadata);

  void OnProbe(const Link& link, std::string_view bytes);
  void OnRoundTrip(const NodeId& peer, absl::Duration length) { quick_.OnRoundTrip(peer, length); }
  void Untrack(const NodeId& peer) { quick_.Untrack(peer); }
  void Advance();
  // This node is the controller, and no majority of the voters gets through to it. The voters may
  // still hear this node, and would then elect no other.
  bool ControllerHearsNoQuorum() const;
  Instant NextDeadline() const { return quick_.NextDeadline(); }

 private:
  void FollowView();
  bool Leads() const;
  // The nodes that hold other copies of this node's shards.
  std::vector<NodeId> Siblings() const;
  std::vector<NodeId> ChooseWatchers(const ClusterView& view) const;
  void Carry(const health::QuickDetector::Decision& decision);

  const Process& process_;
  FailureDetector& detector_;
  Connections& connections_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  HealthMonitor& health_;
  MetadataStore& metadata_;
  health::QuickDetector quick_;
  uint64_t view_version_ = 0;
  Instant followed_at_ = Instant::InfinitePast();
  bool on_ = false;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_HEALTH_PROBING_H_
