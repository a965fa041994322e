// What the log of a shard says of its slots.

#ifndef CLUSTERKIT_SERVICE_STORAGE_SLOT_LEDGER_H_
#define CLUSTERKIT_SERVICE_STORAGE_SLOT_LEDGER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"
#include "service/storage/record.h"

namespace clusterkit {

// A slot moves in three records: the source hands it off, the target takes it, the source drops the
// data. So at any moment at most one log owns it. Moves of a slot are numbered, and a target takes
// only what has a greater number than its last word on that slot: old messages change nothing.
//
// The data goes ahead, in parts: the slot as it was at one record of the source, then its changes.
//
// Slots without an entry have never moved: the cluster knows who owns them. Thread-compatible.
class SlotLedger {
 public:
  enum class State : uint8_t {
    kOwned = 0,      // It came from another shard.
    kLeaving = 1,    // Owned, and to be moved to `peer`.
    kHandedOff = 2,  // `peer` owns it, or will. The data is still here.
    kGone = 3,       // Another shard owns it.
  };
  struct Entry {
    uint64_t number = 0;  // Of the last move; zero: it has not moved.
    State state = State::kOwned;
    ShardId peer;
    friend bool operator==(const Entry&, const Entry&) = default;
  };

  // What has come of a slot that another shard is about to hand off to this one.
  struct Arrival {
    uint64_t number = 0;  // Of the move.
    // Of the slot as it was at `at`, so many. Zero: all.
    uint64_t pieces = 0;
    Position at;  // In the log of the source.
    friend bool operator==(const Arrival&, const Arrival&) = default;
  };

  // Whether this shard may serve the slot, if the cluster says so.
  bool Serves(SlotId slot) const;
  std::optional<Entry> Find(SlotId slot) const;
  bool has_entries() const { return !runs_.empty(); }
  // By state, ascending.
  const absl::btree_set<SlotId>& leaving() const { return leaving_; }
  const absl::btree_set<SlotId>& handed_off() const { return handed_off_; }
  // Slots that came from other shards, and are still here.
  const SlotSet& taken() const { return taken_; }
  const SlotSet& away() const { return away_; }  // Handed off, or gone.
  const absl::btree_map<SlotId, Arrival>& arriving() const { return arriving_; }

  // --- Records -------------------------------------------------------------------------------
  // Those of the slots that are served here are to go to this shard. A zero id: they are to stay.
  void Plan(const SlotSet& slots, const ShardId& to);
  // No effect unless the slot is leaving. The move gets this number, or the next one.
  void HandOff(SlotId slot, uint64_t number);
  void Arrive(SlotId slot, const Arrival& arrival);
  // It will not come. False: nothing of it was here.
  bool Forget(SlotId slot);
  // False, and nothing changes, unless the number is new.
  bool Take(SlotId slot, uint64_t number);
  // False, and nothing changes, unless the slot was handed off in the move of this number.
  bool Drop(SlotId slot, uint64_t number);
  // Another shard owns the slot, and no move up to this number brings it here any more. False, and
  // nothing changes, unless the number is new.
  bool Fence(SlotId slot, uint64_t number);

  // No effect unless the slot was handed off. Counts as a move, of this number or the next one, so
  // that no word of the other shard changes anything any more.
  void Keep(SlotId slot, uint64_t number);

  std::string Encode() const { return EncodeArriving() + EncodeMoved(); }
  // The parts of that. Other records than kCopy change the second one, which may be long: it is
  // short if neighbours have moved together. Each bookmark holds both, so they are remembered until
  // they change. Hence not even these calls may be concurrent.
  std::string EncodeArriving() const;
  const std::string& EncodeMoved() const;
  // False: malformed, and the ledger is empty.
  bool Decode(std::string_view text);
  friend bool operator==(const SlotLedger& a, const SlotLedger& b) {
    return a.runs_ == b.runs_ && a.arriving_ == b.arriving_;
  }

 private:
  // Neighbours with equal entries. No run could be longer.
  struct Run {
    Run(uint32_t from, const Entry& all) : first(from), entry(all) {}
    uint32_t first;
    Entry entry;
    friend bool operator==(const Run&, const Run&) = default;
  };

  void Set(SlotId slot, const Entry& entry);
  void SetInRuns(uint32_t slot, const Entry& entry);

  absl::btree_map<uint32_t, Run> runs_;  // By the slot behind the last one.
  absl::btree_set<SlotId> leaving_, handed_off_;
  SlotSet taken_, away_;  // `away_`: handed off or gone.
  absl::btree_map<SlotId, Arrival> arriving_;
  mutable std::optional<std::string> moved_text_;
  // The encoded arrivals, and where each of them ends in there. Empty: they are to be encoded anew.
  mutable std::string arriving_text_;
  mutable std::vector<std::pair<SlotId, size_t>> arriving_ends_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_SLOT_LEDGER_H_
