#include "core/seeds/start_over.h"

#include "core/journal.h"
#include "core/own_role.h"
#include "core/peers.h"
#include "core/seeds/seed_dialer.h"

namespace clusterkit::record {

void StartOver(const Platform& platform, const FreshStart& start) {
  platform.journal.Tell({RecordEvent::Kind::kStartedOver, start.why});
  platform.topology.ShowRecord(nullptr);
  platform.peers.Disconnect();
  platform.peers.RemoveAll();
  platform.role.Reset(platform.process.options.group ? ResetMode::kHard : ResetMode::kSoft, [] {});
  platform.process.owner = nullptr;
  platform.seeds.StartOver(start.shunned);
}

}  // namespace clusterkit::record
