// When a node whose own shards are idle has to compare their copies all the same.

#ifndef CLUSTERKIT_HEALTH_IDLE_PROBE_H_
#define CLUSTERKIT_HEALTH_IDLE_PROBE_H_

#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/time/time.h"
#include "clusterkit/time.h"
#include "health/thresholds.h"

namespace clusterkit::health {

// Only primaries compare copies, and a primary that pauses or has slow links finds no fault with
// itself. If it leads all shards that are written, the other nodes need entries of their own to
// notice it. So they write an empty entry at each tick in which they have followed a write. An idle
// cluster stays idle. A read of the probed shard may have to wait for that entry's commit.
//
// Thread-compatible.
class IdleProbe {
 public:
  // The weight of the writes that the copies of this node have executed so far, by their present
  // roles.
  struct Writes {
    uint64_t led = 0, followed = 0;
  };

  // Call it at each tick.
  bool IsDue(Writes writes, Instant now) {
    const Writes before = std::exchange(writes_, writes);
    if (writes.led != before.led) led_at_ = now;
    const bool due = writes.followed != before.followed && now - led_at_ >= kSampleValidity;
    follows_burst_ = due && writes.followed >= before.followed + kWeightOfBurst;
    return due;
  }
  // The written primary has had so much work in the last tick that it is slower than idle nodes.
  bool follows_burst() const { return follows_burst_; }
  // The shards take turns, because each may have its copies at other nodes.
  size_t NextOf(size_t shards) { return probes_++ % shards; }

 private:
  Writes writes_;
  Instant led_at_ = Instant::InfinitePast();
  size_t probes_ = 0;
  bool follows_burst_ = false;
};

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_HEALTH_IDLE_PROBE_H_
