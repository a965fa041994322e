// CopyTrust records the known faults of this node's data, across changes of role.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_TRUST_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_TRUST_H_

#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "clusterkit/time.h"
#include "service/copy/machine_calls.h"

namespace clusterkit {

struct CopyTrust {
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
