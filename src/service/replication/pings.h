// One round trip that confirms the reads of all shards between two processes.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_PINGS_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_PINGS_H_

#include <cstdint>

#include "clusterkit/types.h"

namespace clusterkit {

// A follower closes its link before it leads, and that close travels in the same stream as the
// answer to a ping. So a link that is still open when the answer arrives shows that its follower
// had not led when the ping was sent. Model: verification/shared_rounds.pml.
class Pings {
 public:
  virtual ~Pings() = default;
  // Has the link take part in a ping that is not sent yet. ShardReplica::OnPong gets `round` back.
  // Returns false if the shard must ask by a message of its own.
  virtual bool Ping(LinkId link, uint64_t round) = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_PINGS_H_
