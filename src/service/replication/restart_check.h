// Whether a copy that has restarted, and won an election, may lead with the data that it has.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_RESTART_CHECK_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_RESTART_CHECK_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "clusterkit/copy_set.h"
#include "clusterkit/types.h"
#include "engine/shard/members.h"
#include "service/copy/record.h"
#include "service/replication/message.h"

namespace clusterkit {

// The voters know an in-sync replica by its number, and a disk that goes back in time keeps that
// number. So the winner compares positions with the other nodes of its shard before it writes
// anything, and the copy that has come furthest leads. A first entry of the new term would make
// any copy look furthest.
//
// A witness is an in-sync replica that has come no further than the winner. If a majority of the
// in-sync set are witnesses, one of them has not gone back, so the winner has all committed
// entries.
//
// Thread-compatible. Model: verification/restart.pml.
class RestartCheck {
 public:
  // A node of the shard has asked to follow this one.
  void OnFollow(const FollowMessage& follow);
  bool Heard(const NodeId& node) const { return told_.contains(node); }

  struct Situation {
    const ShardMembers& members;
    const CopySet& in_sync;  // As the voters held it.
    Position own;            // The end of the log here.
    bool waited = false;     // The other nodes have had their time to tell.
    // This copy has given way before. It is elected again if the further copy makes no progress.
    bool yielded = false;
  };
  struct Decision {
    enum class Kind : uint8_t {
      kLead,
      kWait,
      kBehind,   // Another copy has come further, perhaps only by uncommitted entries.
      kDamaged,  // Another copy knows a committed entry that this one lacks.
    } kind = Kind::kWait;
    std::vector<NodeId> successors = {};  // With kBehind and kDamaged.
    Position furthest = {};               // Likewise.
  };
  Decision Judge(const Situation& situation) const;

 private:
  struct Told {
    std::optional<Position> end;  // Empty: the node has no complete data.
    Position committed;
    uint64_t copy = 0;
  };

  std::map<NodeId, Told> told_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_RESTART_CHECK_H_
