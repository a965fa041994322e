// Whether the members of a group make progress with their slots, at the controller.

#ifndef CLUSTERKIT_HEALTH_OWNER_WATCH_H_
#define CLUSTERKIT_HEALTH_OWNER_WATCH_H_

#include <cstdint>
#include <optional>

#include "absl/container/btree_map.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "metadata/content.h"
#include "metadata/owner_report.h"

namespace clusterkit::health {

// A member may answer pings, and yet get no lease, or wait for its disk. Its slots then serve
// nobody.
//
// Thread-compatible. Keeps one entry for each member that has slots.
class OwnerWatch {
 public:
  enum class Stall : uint8_t {
    kNone,
    kRevocation,  // The member has not released slots within its own timeout and a node timeout.
    kLease,       // The member's lease runs out again and again.
    kGrants,      // The member has not confirmed its slots for a node timeout.
  };

  explicit OwnerWatch(const Options& options) : options_(options) {}  // Outlives this.

  // Call it regularly for the shard of each member. `report` is null while the member is not heard.
  Stall Watch(const metadata::ShardDescriptor& shard, const metadata::OwnerReport* report,
              Instant now);
  // The member has lost its slots, and is timed anew when it gets others.
  void Forget(const NodeId& member) { owners_.erase(member); }
  // This node has become the controller, and has not seen for how long any member has stood still.
  void Restart() { owners_.clear(); }
  void Tidy(const metadata::Content& content);

 private:
  struct Owner {
    Epoch confirmed;                      // The config epoch that the member has reported last.
    std::optional<Instant> behind_since;  // The member has not confirmed its slots since then.
    uint64_t revocation = 0;              // Revocation::at.
    Epoch term;
    Instant revocation_seen, term_seen;  // When this node first saw those two values.
    int short_terms = 0;                 // In a row.
  };

  const Options& options_;
  absl::btree_map<NodeId, Owner> owners_;
};

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_HEALTH_OWNER_WATCH_H_
