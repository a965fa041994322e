// Which copies of a shard are late for its writes, at the leader.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_LAG_WATCH_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_LAG_WATCH_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "engine/hosted/holdups.h"

namespace clusterkit {

// Times one entry after the other on its way to all copies, the leader's own disk included. Only a
// comparison makes a copy late, so copies that are all slow are all on time.
//
// Thread-compatible.
class LagWatch {
 public:
  struct Copy {
    NodeId node;
    uint64_t offset = 0;  // Up to which it has synced the log.
    // Writes wait for it, or would if its node were not set aside.
    bool awaited = false;
    // It is catching up to enter the in-sync set, and so is late only while it stands still.
    bool enters = false;
  };
  struct Situation {
    std::span<const Copy> copies;
    int needed = 2;  // So many copies set the pace.
    uint64_t end = 0;
    // Under overload some copy is the last, so a copy is late only while it stands still.
    bool backlogged = false;
    Instant now;
    bool overloaded = false;  // The whole process is, and has been for a while.
  };

  // Call it when an offset has changed, and at each tick.
  void Advance(const Situation& situation, record::Holdups& holdups);

 private:
  struct Timed {
    uint64_t offset;
    Instant written;
    std::optional<Instant> paced = {};  // Since then, enough copies have the entry.
    std::vector<NodeId> punctual = {};  // The copies that had the entry when the others were late.
  };

  uint64_t LastOffsetOf(const NodeId& node) const;

  std::optional<Timed> timed_;
  std::vector<Copy> last_;
  uint64_t end_ = 0;
  Instant advanced_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_LAG_WATCH_H_
