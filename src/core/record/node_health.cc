#include "core/record/node_health.h"

#include "clusterkit/failure_detector.h"

namespace clusterkit::record {

health::Condition NodeHealth::ConditionOf(const NodeId& node, const Report* report,
                                          const Content& content) {
  if (report == nullptr) return health::Judge({.failed = HasFailed(node), .silent = true});
  const bool isolated = report->hosting != nullptr && report->hosting->isolated;
  return health::Judge({.probation = content.SlownessOf(node),
                        .suspected = report->unheard || isolated || BacksOff(node)});
}

bool NodeHealth::HasFailed(const NodeId& node) {
  const KnownNode* known = table_.Find(node);
  if (known == nullptr || known == &self() || relay_.ReportOf(node) != nullptr) return false;
  // A node that only this one still hears gets no lease.
  return known->health == Health::kFail ||
         static_cast<int>(detector_.Reporters(View(), node, now_).size()) >= View().Quorum();
}

}  // namespace clusterkit::record
