// The commands of clusterkit-ctl. main.cc has their table, and checks the number of arguments.

#ifndef CLUSTERKIT_CTL_COMMANDS_H_
#define CLUSTERKIT_CTL_COMMANDS_H_

#include <string>
#include <vector>

#include "ctl/session.h"

namespace clusterkit::ctl {

using Arguments = std::vector<std::string>;

Exit ShowStatus(Session& session, const Arguments& arguments);
Exit Remove(Session& session, const Arguments& arguments);
Exit Rebalance(Session& session, const Arguments& arguments);
Exit Pause(Session& session, const Arguments& arguments);
Exit Resume(Session& session, const Arguments& arguments);
Exit HandOver(Session& session, const Arguments& arguments);
Exit BackUp(Session& session, const Arguments& arguments);
Exit Recover(Session& session, const Arguments& arguments);

// With --json, prints the error as JSON too.
void ExplainInJson(const absl::Status& error);
// "2 moves, 40 % copied".
std::string MovesText(const std::vector<ops::Assessment::Move>& moves);
// The state, what is survived, and the findings with their remedies.
void SayVerdict(const ops::Assessment& assessment);

inline Exit ExitOf(const absl::Status& status) { return status.ok() ? Exit::kDone : Fail(status); }

}  // namespace clusterkit::ctl

#endif  // CLUSTERKIT_CTL_COMMANDS_H_
