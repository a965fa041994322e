// Gets back the slots that were handed off to a shard that is lost.

#ifndef CLUSTERKIT_SRC_SERVICE_MOVES_SLOT_RECALLS_H_
#define CLUSTERKIT_SRC_SERVICE_MOVES_SLOT_RECALLS_H_

#include <cstdint>
#include <map>
#include <set>

#include "service/moves/move_records.h"
#include "service/moves/move_targets.h"

namespace clusterkit {

// The metadata still gives the slot to this shard, so its move can be called off, and nobody is
// asked.
inline bool EndsByRecord(const ShardAssignment& assigned, SlotId slot) {
  return assigned.recorded() && assigned.slots.Contains(slot);
}

// Thread-compatible.
class SlotRecalls {
 public:
  // All arguments outlive this.
  SlotRecalls(ShardCopy* copy, MoveRecords* records, MoveEffects* effects, MoveTargets* targets)
      : copy_(copy), records_(records), effects_(effects), targets_(targets) {}

  // See SlotDepartures::TakeBack.
  SlotSet TakeBack(const ShardAssignment& assigned);
  void Ask(const ShardAssignment& assigned, Instant now);
  void OnAnswer(const ShardId& shard, const HasMessage& has);
  void CheckInvariants() const;

 private:
  // A slot that may be on no living shard.
  struct Recall {
    uint64_t number = 0;           // The greatest that somebody knows.
    uint64_t round = 0;            // Answers to earlier questions may be out of date.
    std::set<ShardId> asked = {};  // They do not have it.
    std::set<ShardId> living = {};
    Instant again = Instant::InfinitePast();
  };

  void AskAnew(Recall& recall);
  // Or nothing is to be decided any more.
  bool IsDecided(SlotId slot, Recall& recall, const std::set<ShardId>& others,
                 const ShardAssignment& assigned, Instant now);

  ShardCopy* copy_;
  MoveRecords* records_;
  MoveEffects* effects_;
  MoveTargets* targets_;
  std::map<SlotId, Recall> recalls_;
  uint64_t rounds_ = 0;  // Of all recalls.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_MOVES_SLOT_RECALLS_H_
