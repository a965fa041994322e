// CopyTrust records the known faults and the age of this node's data, across changes of role.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_TRUST_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_TRUST_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "clusterkit/time.h"
#include "service/replication/assignment.h"

namespace clusterkit {

// The copy has every write that was acknowledged before `as_of`. That stays true without a leader,
// and in any later role, until a snapshot replaces the data.
struct AgeProof {
  Instant as_of;
  uint64_t copy = 0;  // ShardCopy::number(), which a snapshot changes.
  // A slot that the shard has gained since may lack data here, however young the proof is.
  std::shared_ptr<const ShardAssignment> assigned;
};

struct CopyTrust {
  // A snapshot repairs local damage, but not a state machine that makes copies differ again and
  // again. The shard has one copy fewer during each snapshot, so they must be rare.
  static constexpr absl::Duration kBetweenReplacements = absl::Hours(1);

  bool MayBeReplaced(Instant now) const { return now - distrusted_at >= kBetweenReplacements; }
  // The difference is not this copy's fault, or no longer of interest.
  void EndDispute() {
    if (std::exchange(disputed, std::nullopt)) agreement = absl::OkStatus();
    differing = 0;
  }

  std::optional<AgeProof> age;
  bool diverged = false;   // The leader lacks entries that this copy knows to be committed.
  int yields = 0;          // How often the restarted copy has given way to a further one.
  uint64_t differing = 0;  // The ShardCopy::number() under which a comparison found a difference.
  std::optional<SlotId> disputed;  // Where, until the other copies have decided who is right.
  uint64_t disputed_among = 0;     // RecordsMessage::copies when that dispute began.
  absl::Status agreement;          // See Service::Status.
  Instant distrusted_at =
      Instant::InfinitePast();  // When the copy was last replaced for differing.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_TRUST_H_
