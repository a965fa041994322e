// Slots that come from other shards, as the leader of this one sees it.

#ifndef CLUSTERKIT_SERVICE_SPLITS_SLOT_ARRIVALS_H_
#define CLUSTERKIT_SERVICE_SPLITS_SLOT_ARRIVALS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "service/replication/assignment.h"
#include "service/replication/message.h"
#include "service/splits/move_effects.h"
#include "service/splits/move_records.h"
#include "service/storage/shard_copy.h"

namespace clusterkit {

// What comes of a slot goes into the log, so that the other copies have it, too. It is confirmed
// when they do: a source sends no more than this shard can take.
//
// Thread-compatible.
class SlotArrivals {
 public:
  // All outlive this.
  SlotArrivals(ShardCopy* copy, MoveRecords* records, MoveEffects* effects)
      : copy_(copy), records_(records), effects_(effects) {}

  // See SlotMoves.
  void Advance(const ShardAssignment& assigned, bool leased, Instant now);
  void OnOffer(LinkId link, const OfferMessage& offer, const ShardAssignment& assigned,
               Instant now);
  void OnParts(LinkId link, const PartsMessage& parts, const ShardAssignment& assigned,
               Instant now);
  void OnLinkDown(LinkId link);

 private:
  struct Source {
    uint64_t messages = 0;
    std::deque<uint64_t> unsafe;  // The last record of each that was not confirmed.
  };
  struct Question {
    LinkId link;
    SlotId slot;
    uint64_t number = 0;
  };

  bool MayCome(SlotId slot, uint64_t number, const ShardAssignment& assigned) const;
  bool Fits(const PartsMessage::Part& part, const ShardAssignment& assigned) const;
  // Returns whether the offer may be answered.
  bool FenceEarlierMoves(const OfferMessage& offer, const ShardAssignment& assigned);
  void Inherit(const ShardAssignment& assigned);
  void Confirm();
  void Claim(const ShardAssignment& assigned, Instant now);
  void Forget(const ShardAssignment& assigned, Instant now);
  void HangUp(LinkId link);

  ShardCopy* copy_;
  MoveRecords* records_;
  MoveEffects* effects_;
  std::map<LinkId, Source> sources_;
  std::map<SlotId, Instant> heard_;                           // Of slots that arrive.
  uint64_t copied_ = 0;                                       // The last record with a part.
  std::vector<Question> questions_;                           // "Was it taken?"
  uint64_t seen_ = 0;                                         // Version of the assignment.
  std::map<SlotId, std::pair<LinkId, OfferMessage>> fenced_;  // Offers that wait for their fences.
  uint64_t inherited_ = 0;                                    // Version of the assignment.
  Instant claimed_at_ = Instant::InfinitePast();
  SlotSet claimed_;
  std::optional<Instant> gathers_since_;  // Some of the unclaimed slots are safe, and some are not.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SPLITS_SLOT_ARRIVALS_H_
