#include "controller/node_health.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "clusterkit/describe.h"
#include "clusterkit/failure_detector.h"
#include "metadata/pace.h"

namespace clusterkit::metadata {

void NodeHealth::Restart() {
  controls_since_ = now_;
  probations_.Restart();
}

void NodeHealth::Advance(HeardFrom heard, Proposal& proposal) {
  const absl::Duration pause = std::max(health::kBetweenVerdicts, PlanPause(proposal.content()));
  if (proposal.content().hosted.empty() || now_ - judged_at_ < pause) return;
  judged_at_ = now_;
  for (const NodeId& node : probations_.Advance(heard, proposal, now_)) {
    telemetry_.Tell(
        {RecordEvent::Kind::kPlaced,
         absl::StrCat("node ", clusterkit::Describe(proposal.content().Find(node)->client),
                      " is no longer slow, and counts for safe writes again")});
  }
}

void NodeHealth::Tidy(const Content& content) {
  back_offs_.Tidy(content);
  absl::erase_if(outages_, [&](const auto& entry) { return content.Find(entry.first) == nullptr; });
}

health::Condition NodeHealth::ConditionOf(const NodeId& node, const Report* report,
                                          const Content& content) {
  if (report == nullptr) return health::Judge({.failed = HasFailed(node), .silent = true});
  return health::Judge(EvidenceIn(*report, content, BacksOff(node)));
}

health::Condition NodeHealth::ConditionOfVoter(const NodeId& node, bool ready,
                                               const Content& content) {
  const Absence absence = AbsenceOf(node);
  return health::Judge({.failed = absence.stopped || absence.lasting,
                        .silent = !ready,
                        .probation = content.SlownessOf(node),
                        .suspected = BacksOff(node)});
}

health::Condition NodeHealth::ConditionOfOwner(const NodeId& node, bool stalled) {
  return health::Judge(
      {.failed = HasFailed(node), .stalled = stalled, .suspected = BacksOff(node)});
}

bool NodeHealth::HasFailed(const NodeId& node) {
  const KnownNode* known = table_.Find(node);
  if (known == nullptr || known == &self() || relay_.ReportOf(node) != nullptr) return false;
  // A node that only this one still hears gets no lease.
  return known->health == Health::kFail ||
         static_cast<int>(detector_.Reporters(View(), node, now_).size()) >= View().Quorum();
}

// A member that only this node misses may belong to the only majority that can serve. So a member
// loses its vote by the verdict by which it loses its shards, once a relay has had time to object.
NodeHealth::Absence NodeHealth::AbsenceOf(const NodeId& node) {
  if (!HasFailed(node)) return {};
  const Report* last = metadata_.ReportOf(node);
  // Whoever stops a node may stop the next one soon, so the vote passes on at once.
  const bool stopped = last != nullptr && last->departs;
  const bool waited = now_ - controls_since_ >= relay_.Validity();
  if (!stopped && !waited) return {};
  return {.failed = true,
          .stopped = stopped,
          .lasting = absences_.Failed(node),
          .gone = waited && absences_.Gone(node)};
}

absl::Duration NodeHealth::NoteUsable(const NodeId& node, bool usable) {
  if (const auto known = outages_.find(node);
      known != outages_.end() && now_ - known->second.last_noted >= options_.node_timeout)
    outages_.erase(known);
  if (usable) return outages_.contains(node) ? absl::ZeroDuration() : absences_.PresentFor(node);
  Outage& outage = outages_.try_emplace(node, Outage{now_, now_}).first->second;
  outage.last_noted = now_;
  // A node at whose address another one answers will hardly come back.
  if (absences_.Replaced(node) || (outage.has_successor && absences_.Failed(node)))
    return absl::InfiniteDuration();
  return std::max(absences_.AwayFor(node), now_ - outage.began);
}

// A pod that has lost its volume returns under a new id and at a new address. Its predecessor may
// be missed only a node timeout after its end.
void NodeHealth::NoteEmpty(const NodeId& node) {
  for (auto& [absent, outage] : outages_) {
    const absl::Duration away = absences_.AwayFor(absent);
    if (away > absl::ZeroDuration() && absences_.PresentFor(node) < away + options_.node_timeout)
      outage.has_successor = true;
  }
}

}  // namespace clusterkit::metadata
