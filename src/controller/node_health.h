// What the controller knows against each member.

#ifndef CLUSTERKIT_CONTROLLER_NODE_HEALTH_H_
#define CLUSTERKIT_CONTROLLER_NODE_HEALTH_H_

#include "absl/container/btree_map.h"
#include "controller/probations.h"
#include "health/back_offs.h"
#include "health/condition.h"
#include "membership/part.h"
#include "metadata/absences.h"
#include "metadata/relay.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

// ShardFailover, placement, the choice of voters and the slots of a group all ask this class, so
// that one of them does not give a node the work that another has just taken away.
class NodeHealth : private Part {
 public:
  // The verdict by which a node loses its vote or its membership. Each other flag implies `failed`.
  struct Absence {
    bool failed = false;
    bool stopped = false;  // The node had announced its departure.
    bool lasting = false;  // See Absences::Failed().
    bool gone = false;     // See Absences::Gone().
  };

  NodeHealth(const Parts& parts, const MetadataStore& metadata, const Absences& absences,
             const Relay& relay)
      : Part(parts),
        detector_(parts.detector),
        metadata_(metadata),
        absences_(absences),
        relay_(relay) {}

  // This node has become the controller.
  void Restart();
  // Begins and ends probations. The controller calls this first, so that one commit carries both a
  // verdict and the reactions to it.
  void Advance(HeardFrom heard, Proposal& proposal);
  // Forgets the nodes that are no members any more.
  void Tidy(const Content& content);

  // Each kind of work has its own evidence, from which health::Judge() makes the condition.
  // This one is for copies and primaries. `report` is the node's latest, or null.
  health::Condition ConditionOf(const NodeId& node, const Report* report, const Content& content);
  // A vote passes on only after a lasting absence, so the node is merely away until then. `ready`:
  // the node is heard, and could vote now.
  health::Condition ConditionOfVoter(const NodeId& node, bool ready, const Content& content);
  // A member of a group gets its leases from the voters, so its link to the controller does not
  // count. `stalled`: see health::OwnerWatch.
  health::Condition ConditionOfOwner(const NodeId& node, bool stalled);

  bool HasFailed(const NodeId& node);
  Absence AbsenceOf(const NodeId& node);
  // Notes whether the node can host copies now, and returns for how long that has been so. An
  // outage ends only when the node has been back for a node timeout, and until then the result is
  // zero.
  absl::Duration NoteUsable(const NodeId& node, bool usable);
  // `node` can host copies, and has none. It takes the place of the nodes that have gone since
  // about the time of its arrival or earlier, whose outages then count as endless.
  void NoteEmpty(const NodeId& node);
  bool BacksOff(const NodeId& node) const { return back_offs_.Has(node, now_); }
  void BackOff(const NodeId& node) { back_offs_.Begin(node, now_); }

  health::BackOffs& back_offs() { return back_offs_; }
  const health::Probations& probations() const { return probations_; }

 private:
  struct Outage {
    Instant began, last_noted;
    bool has_successor = false;
  };

  FailureDetector& detector_;
  const MetadataStore& metadata_;
  const Absences& absences_;
  const Relay& relay_;
  Instant controls_since_ = now_, judged_at_ = Instant::InfinitePast();
  absl::btree_map<NodeId, Outage> outages_;
  health::BackOffs back_offs_{options_};
  health::Probations probations_{options_};
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_CONTROLLER_NODE_HEALTH_H_
