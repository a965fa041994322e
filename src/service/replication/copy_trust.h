// CopyTrust records the known faults of this node's data, across changes of role.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_TRUST_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_TRUST_H_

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
  // The last call that has taken longer than a node may be busy.
  MachineCalls::Slow overlong;
  Instant overlong_until = Instant::InfinitePast();

  bool WasOverlong(SlotId slot, std::string_view request, Instant now) const {
    return now < overlong_until && overlong.slot == slot &&
           overlong.request == MachineCalls::HashOf(request);
  }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_TRUST_H_
