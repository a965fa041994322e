// What the controller knows against each member.

#ifndef CLUSTERKIT_SRC_CORE_RECORD_NODE_HEALTH_H_
#define CLUSTERKIT_SRC_CORE_RECORD_NODE_HEALTH_H_

#include "core/part.h"
#include "core/record/relay.h"
#include "engine/health/back_offs.h"
#include "engine/health/condition.h"
#include "engine/health/probations.h"

namespace clusterkit::record {

// Succession, placement, the choice of voters and the slots of a group all ask this class, so that
// one of them does not give a node the work that another has just taken away.
class NodeHealth : private Part {
 public:
  NodeHealth(const Platform& platform, const Relay& relay)
      : Part(platform), detector_(platform.detector), relay_(relay) {}

  // `report`: the latest that the controller has of the node, or null.
  health::Condition ConditionOf(const NodeId& node, const Report* report, const Content& content);
  bool HasFailed(const NodeId& node);
  bool BacksOff(const NodeId& node) const { return back_offs_.Has(node, now_); }
  void BackOff(const NodeId& node) { back_offs_.Begin(node, now_); }

  health::BackOffs& back_offs() { return back_offs_; }
  health::Probations& probations() { return probations_; }

 private:
  FailureDetector& detector_;
  const Relay& relay_;
  health::BackOffs back_offs_{options_};
  health::Probations probations_{options_};
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_CORE_RECORD_NODE_HEALTH_H_
