// The commands of clusterkit-ctl that change a cluster or read its data. The simulator runs them,
// too.

#ifndef CLUSTERKIT_SRC_COMMANDS_COMMANDS_H_
#define CLUSTERKIT_SRC_COMMANDS_COMMANDS_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "commands/session.h"

namespace clusterkit::ctl {

absl::Status Remove(Session& session, const std::string& name);
absl::Status Rebalance(const Session& session, bool dry_run);
absl::Status SetPaused(const Session& session, bool paused);
// Without a name it is about the node at the session's address.
absl::Status HandOver(const Session& session, const std::optional<std::string>& name);
absl::Status Recover(Session& session);

// See BackupWriter.
class BackupSink {
 public:
  virtual ~BackupSink() = default;
  virtual absl::Status Add(SlotId slot, std::string_view piece) = 0;
  virtual absl::Status GoBackTo(SlotId slot) = 0;
};
absl::Status FetchBackup(const Session& session, const Overview& overview, BackupSink& sink);

// "2 moves, 40 % copied".
std::string MovesText(const std::vector<ops::Assessment::Move>& moves);
// The state, what is survived, and the findings with their remedies.
void SayVerdict(const Session& session, const ops::Assessment& assessment);

}  // namespace clusterkit::ctl

#endif  // CLUSTERKIT_SRC_COMMANDS_COMMANDS_H_
