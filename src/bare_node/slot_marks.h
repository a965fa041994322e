// The marks of slots on their way between two shards.

#ifndef CLUSTERKIT_BARE_NODE_SLOT_MARKS_H_
#define CLUSTERKIT_BARE_NODE_SLOT_MARKS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/event.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "membership/effects.h"
#include "membership/node_table.h"

namespace clusterkit {

// While a slot moves, the primaries at both ends keep a mark: one exports the slot, the other
// imports it. A mark follows the successor of the node at the other end, and ends with the
// ownership that the mark is about. An importer can be the last node that knows where a slot
// belongs: the marks tell which slots this node is to take.
//
// Thread-compatible. Spec: "Cluster live reconfiguration"; docs/internals/rules.md, "Moving slots".
class SlotMarks {
 public:
  using Cause = SlotMigrationChanged::Cause;

  explicit SlotMarks(const Options& options) : options_(&options) {}  // Outlives this.

  // The marks, with what a move of this node has still to do. Views, replicas and the disk get
  // them as one value.
  const std::shared_ptr<const OpenSlots>& open() const { return open_; }
  uint64_t version() const { return version_; }  // Of that value. Grows with each change.
  // Whether the value has changed since the last call.
  bool TakeChanged() { return std::exchange(changed_, false); }

  // --- Changes from outside ------------------------------------------------------------------
  void Load(const OpenSlots& saved) { open_ = std::make_shared<OpenSlots>(saved); }
  Effects Open(const SlotSet& slots, const OpenSlots::Mark& mark, Cause cause);
  Effects Close(const SlotSet& slots, Cause cause);
  void SetPlan(const std::optional<SlotMovePlan>& plan);
  // This node is a primary or a replica anew. Its former marks end.
  Effects OnNewRole(Cause cause);
  // This node replaces its primary, and goes on with the primary's marks and plan.
  Effects Adopt(const OpenSlots& of_primary, const NodeId& self);

  // --- What becomes of them ------------------------------------------------------------------
  struct Decision : Effects {
    SlotSet due;  // This node is to own these slots, as soon as it may take any.
  };
  // Call it when anything has changed, and from time to time.
  Decision Advance(const NodeTable& table, const ClusterView& view, Instant now);
  // This node owns the slots that Advance() has named.
  void OnTaken(const SlotSet& slots);

  struct Reply : Effects {
    SlotMoveAnswer answer;
    SlotSet due;  // As above.
  };
  // `source` moves slots to this node.
  Reply OnStep(const NodeId& source, const SlotMoveStep& step, const NodeTable& table);

  // --- Slots that this node has given away ------------------------------------------------------
  // The next owner may have begun to claim them before that was durable, and may forget them in a
  // power cut. Then nobody claims them, and only their former owner knows where their content is.
  void OnLost(const SlotSet& slots) { lost_.Add(slots); }
  // Slots that their owners have ceased to claim, by owner. An owner that has forgotten them
  // imports them when it is asked to, and takes them as soon as it is sure that nobody else has
  // them.
  absl::btree_map<NodeId, SlotSet> ForgottenByOwners(const NodeTable& table) const;

  // --- Slots of other nodes that an operator unbound here --------------------------------------
  void OnUnbound(const SlotSet& slots) { unbound_.Add(slots); }
  // Whether any of these slots was unbound here. The former owner goes on claiming such a slot, so
  // the next owner must outbid that claim.
  bool TakeUnbound(const SlotSet& slots);

 private:
  void Edit(absl::FunctionRef<void(OpenSlots&)> edit);
  // Arrived slots of which a majority of the voters knows that they are this node's.
  SlotSet Settled(const SlotSet& arrived, const NodeTable& table, const ClusterView& view);
  SlotSet AbandonedFor(const SlotSet& abandoned, const NodeTable& table, const ClusterView& view,
                       Instant now);

  const Options* options_;
  std::shared_ptr<const OpenSlots> open_ = std::make_shared<OpenSlots>();
  uint64_t version_ = 1;
  bool changed_ = false;
  uint64_t settled_ = 0;  // Generation of the table for which all marks are as they should be.
  SlotSet arrived_;       // Imported, and owned by this node. Their marks wait.
  // While slots arrive quickly, no voter ever holds the latest claim of this node. So a part of the
  // arrived slots waits until a majority holds any claim that has them all.
  struct Settling {
    SlotSet slots;
    absl::btree_set<uint64_t> claims;      // Digests of all claims with these slots.
    absl::btree_set<NodeId> knowing = {};  // Voters that were seen to hold one of these claims.
    size_t looked_at = 0;
  } settling_;
  absl::btree_map<SlotId, Instant> abandoned_;  // Imported, and claimed by nobody, since then.
  SlotSet lost_;
  SlotSet unbound_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_SLOT_MARKS_H_
