// Moves of slots that carry themselves out, at their source.

#ifndef CLUSTERKIT_BARE_NODE_SLOT_MOVER_H_
#define CLUSTERKIT_BARE_NODE_SLOT_MOVER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/status/statusor.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/event.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "membership/effects.h"
#include "membership/node_table.h"

namespace clusterkit {

// A plan names slots of this node and the node that is to own them, the target. Of these slots a
// few are under way at a time. The target agrees to expect a slot, the host of this node sends the
// keys, and the target takes the slot. Then the next slot begins.
//
// The plan is part of OpenSlots, which is saved and known to the replicas. So the move goes on
// after a restart or a promotion at either end. The state of this class is lost with the process,
// and the two ends then agree anew. Requests to the target are repeated until they show effect.
//
// Thread-compatible. Spec: "Cluster live reconfiguration"; docs/internals/rules.md, "Moving slots".
class SlotMover {
 public:
  explicit SlotMover(const Options& options) : options_(&options) {}  // Outlives this.

  // What a call has led to. `plan` replaces the plan that the call was given.
  struct Decision : Effects {
    std::optional<SlotMovePlan> plan;  // Empty: there is no move any more.
    SlotSet dropped;                   // The target need not expect these slots any more.
    // The target expects these slots, so they are exported from now on. The new marks must be
    // durable before the host hears of the events: the host then sends keys away.
    SlotSet agreed;
  };

  // --- Commands --------------------------------------------------------------------------------
  // Errors change nothing. `open`: what is on its way from and to this node.
  absl::StatusOr<SlotMovePlan> Add(const SlotSet& slots, const NodeId& to, const OpenSlots& open,
                                   const NodeTable& table);
  // Slots that are exported already still go to the target; the others stay.
  absl::StatusOr<Decision> Cancel(const OpenSlots& open);
  // These slots stay, whatever was sent. FailedPrecondition: the target may have taken one of them.
  absl::StatusOr<Decision> Keep(const SlotSet& slots, const OpenSlots& open);

  // --- Progress. REQUIRES, for each: there is a plan -------------------------------------------
  // Call it when anything has changed, and from time to time.
  Decision Advance(const OpenSlots& open, const NodeTable& table, const ClusterView& view,
                   Instant now);
  // Another node is the target now.
  Decision Retarget(SlotMovePlan plan, const NodeId& target, Instant now);
  Decision End(const NodeId& target, SlotMoveEnded::How how, std::string text = {});

  // --- The target ------------------------------------------------------------------------------
  // When the target is to be asked again.
  Instant next_request() const { return next_request_; }
  std::vector<SlotMoveStep> TakeRequests(Instant now);
  Decision OnAnswer(const Header& from, const SlotMoveAnswer& answer, const SlotMovePlan& plan,
                    Instant now);

  // --- The host --------------------------------------------------------------------------------
  // The target has the keys of these slots. False: the transfer of that number is void.
  bool OnTransferred(uint64_t number, const SlotSet& slots, Instant now);

 private:
  // The slots under way, by what they wait for.
  struct Batch {
    SlotSet asked;                           // The target is to expect them.
    absl::btree_map<uint64_t, SlotSet> due;  // The host sends their keys, under these numbers.
    SlotSet sent;                            // The keys are there; the target is to take them.

    void Keep(const SlotSet& slots);  // And no others.
    SlotSet All() const;
  };
  void OpenNext(const SlotMovePlan& plan, const OpenSlots& open, Instant now);

  const Options* options_;
  Batch batch_;
  bool cancelled_ = false;
  Instant next_request_ = Instant::InfinitePast();
  uint64_t last_transfer_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_SLOT_MOVER_H_
