// Times the entries of one shard on their way to its copies, at the primary.

#ifndef CLUSTERKIT_HEALTH_LAG_METER_H_
#define CLUSTERKIT_HEALTH_LAG_METER_H_

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "health/lag_scores.h"

namespace clusterkit::health {

// A copy is late if it lacks an entry for longer than a margin after a quorum of the copies had
// that entry. So copies that are all slow are all on time. The primary's own disk is a copy like
// the others, and a copy is timed whether or not writes wait for it.
//
// Thread-compatible. Times one entry at a time for each copy.
class LagMeter {
 public:
  struct Copy {
    NodeId node;
    uint64_t offset = 0;  // Up to here the copy has synced the log. Zero: that is not known.
    bool in_sync = true;  // The committed in-sync set names the copy.
  };
  struct Situation {
    std::span<const Copy> copies;
    int min_copies = 2;
    uint64_t end = 0;         // Of the log.
    bool backlogged = false;  // Further writes wait for room.
    Instant now;
    Instant resumed = Instant::InfinitePast();  // See RunningClock.
  };

  // Call it when an offset has changed, and at each tick.
  void Advance(const Situation& situation, LagScores& scores);

 private:
  struct Entry {
    uint64_t offset = 0;
    Instant written;
    std::optional<Instant> quorum_at = {};
  };
  struct Track {
    NodeId node;
    uint64_t offset = 0;
    Instant linked = Instant::InfinitePast(), moved = linked;
    // A copy that catches up lacks entries for a good reason, and is late only if it stands still.
    bool catches_up = true;
    std::optional<Entry> entry = {};
    std::vector<NodeId> punctual = {};  // The copies that had `entry` when it became overdue.
  };

  static int QuorumOf(const Situation& situation);
  // Returns whether the entry has just reached its quorum.
  static bool NoteQuorum(Entry& entry, const Situation& situation);
  // Returns whether the timing of the track's entry has ended.
  bool Time(Track& track, const Copy& copy, const Situation& situation, LagScores& scores) const;

  Entry newest_;
  absl::Duration quorum_took_;  // For the last entry that was timed.
  std::vector<Track> tracks_;   // In the order of Situation::copies.
};

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_HEALTH_LAG_METER_H_
