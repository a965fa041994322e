// CopyTrust records the known faults and the age of this node's data, across changes of role.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_TRUST_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_TRUST_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "clusterkit/time.h"
#include "service/copy/machine_calls.h"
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
  std::optional<AgeProof> age;
  bool lost = false;       // The node was told that the data of its slots is not here.
  bool diverged = false;   // The leader lacks entries that this copy knows to be committed.
  int yields = 0;          // How often the restarted copy has given way to a further one.
  absl::Status agreement;  // See Service::Status.
  Instant distrusted_at =
      Instant::InfinitePast();  // When the copy was last replaced for differing.
  // The last calls that have taken longer than a node may be busy, and until when each is refused.
  std::vector<std::pair<MachineCalls::Slow, Instant>> overlong;

  void NoteOverlong(const MachineCalls::Slow& call, Instant until) {
    constexpr size_t kMost = 16;
    if (overlong.size() == kMost) overlong.erase(overlong.begin());
    overlong.emplace_back(call, until);
  }
  // Null: the call may be made.
  const MachineCalls::Slow* WasOverlong(SlotId slot, std::string_view request, Instant now) const {
    for (const auto& [call, until] : overlong) {
      if (now < until && call.slot == slot && call.request == MachineCalls::HashOf(request))
        return &call;
    }
    return nullptr;
  }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_TRUST_H_
