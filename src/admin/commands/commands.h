// The commands of clusterkit-ctl that change a cluster or read its data. The simulator runs them,
// too.

#ifndef CLUSTERKIT_ADMIN_COMMANDS_COMMANDS_H_
#define CLUSTERKIT_ADMIN_COMMANDS_COMMANDS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "admin/commands/session.h"
#include "admin/overview/slot_owner.h"
#include "clusterkit/options.h"

namespace clusterkit::ctl {

// `order.without` has addresses for clients.
absl::Status Bootstrap(const Session& session, const BootstrapOrder& order);
absl::Status Remove(Session& session, const std::string& name);
absl::Status Rebalance(const Session& session, bool dry_run);
absl::Status SetPaused(const Session& session, bool paused);
// Without a name it is about the node at the session's address.
absl::Status HandOver(const Session& session, const std::optional<std::string>& name);
absl::Status Recover(Session& session);

// `yields` is false for the command take. Without a name as HandOver.
absl::Status Yield(const Session& session, const std::optional<std::string>& name, bool yields);
struct HeardConfig {
  v1::GroupConfig config;
  bool may_be_stale = false;  // The member reaches no majority.
};
absl::StatusOr<HeardConfig> GetConfig(const Session& session);
// Returns the new version. Aborted: the configuration has another version than `if_version`.
absl::StatusOr<uint64_t> SetConfig(const Session& session, std::string value,
                                   std::optional<uint64_t> if_version);
absl::StatusOr<admin::SlotOwner> FindOwner(const Session& session, SlotId slot);

// See BackupWriter.
class BackupSink {
 public:
  virtual ~BackupSink() = default;
  virtual absl::Status Add(SlotId slot, std::string_view piece) = 0;
  virtual absl::Status GoBackTo(SlotId slot) = 0;
};
absl::Status FetchBackup(const Session& session, const Overview& overview, BackupSink& sink);

// "2 moves, 40 % copied".
std::string MovesText(const std::vector<admin::Assessment::Move>& moves);
// The state, what is survived, and the findings with their remedies.
void SayVerdict(const Session& session, const admin::Assessment& assessment);

}  // namespace clusterkit::ctl

#endif  // CLUSTERKIT_ADMIN_COMMANDS_COMMANDS_H_
