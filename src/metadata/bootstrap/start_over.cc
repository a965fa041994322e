#include "metadata/bootstrap/start_over.h"

#include "membership/own_role.h"
#include "membership/peers.h"
#include "membership/telemetry.h"
#include "metadata/bootstrap/seed_dialer.h"

namespace clusterkit::metadata {

void StartOver(const Parts& parts, const FreshStart& start) {
  parts.telemetry.Tell({RecordEvent::Kind::kStartedOver, start.why});
  parts.topology.ShowMetadata(nullptr);
  parts.peers.Disconnect();
  parts.peers.RemoveAll();
  parts.role.Reset(parts.process.options.group ? ResetMode::kHard : ResetMode::kSoft, [] {});
  parts.seeds.StartOver(start.shunned);
}

}  // namespace clusterkit::metadata
