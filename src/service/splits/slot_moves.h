// Splits: how a shard gives a part of its slots to a new shard, while both serve.
//
// The controller makes the new shard, and notes in the metadata which slots may go there. The two
// primaries do the rest, a few slots at a time. Each step is an entry in the log of its shard, so a
// successor at either end goes on where its predecessor has stopped. A slot is served by at most
// one shard, because the source gives it up in its own log before the target takes it.
//
// SlotDepartures is the source's half of this, and SlotArrivals is the target's.

#ifndef CLUSTERKIT_SERVICE_SPLITS_SLOT_MOVES_H_
#define CLUSTERKIT_SERVICE_SPLITS_SLOT_MOVES_H_

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "service/replication/assignment.h"
#include "service/replication/message.h"
#include "service/splits/move_effects.h"
#include "service/splits/move_records.h"
#include "service/splits/slot_arrivals.h"
#include "service/splits/slot_departures.h"
#include "service/storage/shard_copy.h"

namespace clusterkit {

// The source copies a slot to the target while it serves on. It hands the slot off in its log, the
// target takes it in its own, and then the source drops it. The next step waits until no failover
// can take back the last one, and is repeated until it is answered, by whoever leads then. See
// SlotLedger.
//
// Thread-compatible. What is to be done gathers in here until Take().
class SlotMoves {
 public:
  // `copy` outlives this, and leads. `new_link`: an id for a link that is dialled. `copy_timeout`:
  // for so long a shard may wait for a copy of its own that hangs. See Options.
  SlotMoves(ShardCopy* copy, std::function<LinkId()> new_link,
            absl::Duration copy_timeout = absl::Seconds(2))
      : records_(copy),
        departures(copy, &records_, &effects_, std::move(new_link), copy_timeout),
        arrivals(copy, &records_, &effects_) {}
  SlotMoves(const SlotMoves&) = delete;
  SlotMoves& operator=(const SlotMoves&) = delete;

  // Call it after each input. `safe`: no failover takes back the records up to here. `leased`: a
  // majority of the voters takes this node for the owner of its slots.
  void Advance(const ShardAssignment& assigned, uint64_t safe, bool leased, Instant now) {
    records_.OnSafe(safe);
    departures.Advance(assigned, leased, now);
    arrivals.Advance(assigned, leased, now);
  }
  // The last record that must be safe before the moves go on. Zero: there is none.
  uint64_t awaited() const { return records_.awaited(); }
  bool has_effects() const { return !effects_.empty(); }
  MoveEffects Take() { return std::exchange(effects_, {}); }

 private:
  MoveRecords records_;
  MoveEffects effects_;

 public:
  SlotDepartures departures;
  SlotArrivals arrivals;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SPLITS_SLOT_MOVES_H_
