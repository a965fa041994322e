// Whether the owner of a slot has every safe write that was acknowledged for that slot.

#ifndef CLUSTERKIT_SRC_SIM_CHECKERS_SAFE_WRITES_KEPT_H_
#define CLUSTERKIT_SRC_SIM_CHECKERS_SAFE_WRITES_KEPT_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"
#include "sim/checkers/checkers.h"
#include "sim/checkers/restored_file.h"
#include "sim/lineage.h"

namespace clusterkit::sim {

// There are no keys, so a write counts for every slot that its primary served. The writes are
// looked for at each primary that acknowledges safe writes for one of these slots later, and at
// the owners of the slots in the end.
class SafeWritesKept : public Checker {
 public:
  SafeWritesKept() : Checker("safe-writes-kept") {}

  struct Primary {
    NodeId id;
    ShardId shard;
    SlotSet slots;  // Those that it serves.
    CopySet set;    // The in-sync set that it goes by.
    Lineage data;
  };

  // `primary.data` is what the primary had when it had executed the last acknowledged write.
  void OnAcknowledged(const Primary& primary);
  // The faults are over.
  void AtRest(const Primary& primary);
  // A migration takes what `source` has of `source.slots` to another shard.
  void OnMigrated(const Primary& source, const ShardId& target);

  // --- Excuses --------------------------------------------------------------------------------
  // An operator had a node of `shard` go on with what it has and knows. That gives up the writes so
  // far of that shard. The node may also vote, so any other shard may be tainted anew.
  void OnOverruled(const ShardId& shard);
  void OnRestored(const LostPromise& promise);
  // These slots got an owner without a migration. The writes of another shard, or of another term,
  // may be missing there.
  void OnReassigned(const SlotSet& slots, const std::string& excuse);

 private:
  // Consecutive writes of one primary that were acknowledged under the same conditions.
  struct Batch {
    Segment writes;
    NodeId by;
    Epoch acknowledged_in;
    SlotSet slots;  // Without those for which the loss is reported already.
    // Who acknowledged the writes, or the latest successor that has made them safe again.
    ShardId shard;
    Epoch term;
    uint64_t version = 0;
    bool before_taint = false;  // A tainted set is one that came after these writes.
    bool overruled = false;
    SlotSet restored = {};  // The slots in which a restored file may lose the writes.
    std::map<ShardId, SlotSet> migrated = {};
    bool closed = false;  // What befell these writes does not hold for later ones.
  };

  static SlotSet SlotsLacking(const Batch& batch, const Primary& primary);
  SlotSet Unexcused(const Batch& batch, const Primary& primary, SlotSet lacking);
  SlotSet RestsOnLostPromises(const Primary& primary) const;
  void Compare(const Primary& primary, bool at_rest);
  void Add(const Primary& primary);

  std::vector<Batch> batches_;
  std::vector<LostPromise> lost_promises_;
  std::map<std::string, SlotSet> reassigned_;  // By excuse.
  // Who lacks writes in which term, and whose. Two primaries at once would repeat that at each
  // tick.
  std::set<std::tuple<NodeId, Epoch, NodeId>> reported_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_CHECKERS_SAFE_WRITES_KEPT_H_
