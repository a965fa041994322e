// The real machine of clusterkit-ctl: its sockets, its clock, its files and its operator.

#ifndef CLUSTERKIT_TOOLS_CTL_TERMINAL_H_
#define CLUSTERKIT_TOOLS_CTL_TERMINAL_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "admin/commands/session.h"
#include "clusterkit/secure_channel.h"

namespace clusterkit::ctl {

// Exit statuses. docs/operating_a_service.md lists them.
enum class Exit : uint8_t {
  kDone = 0,
  kRefused = 1,  // Or failed. Of `status`: the cluster is degraded.
  kUsage = 2,
  kNoAnswer = 3,
  kTimeUp = 4,
  kDown = 5,  // Of `status`.
};

using Arguments = std::vector<std::string>;

// Prints a line to standard output, whatever bytes it has.
void Say(const std::string& line);
// The same to standard error, for what is no part of the answer that a script reads.
void Remark(const std::string& line);
// Prints the error. Unavailable and PermissionDenied are kNoAnswer, DeadlineExceeded is kTimeUp.
Exit Fail(const absl::Status& error);
inline Exit ExitOf(const absl::Status& status) { return status.ok() ? Exit::kDone : Fail(status); }
// With --json, prints the error as JSON too.
void ExplainInJson(const absl::Status& error);
bool WantsJson();

// `security` outlives the result; null: none. It asks on the terminal, unless --yes was given.
std::unique_ptr<Console> OpenTerminal(SecureChannels* security);

Exit ShowStatus(Session& session, const Arguments& arguments);
Exit ShowOwner(Session& session, const Arguments& arguments);
Exit ShowConfig(Session& session, const Arguments& arguments);
Exit ChangeConfig(Session& session, const Arguments& arguments);
absl::Status BackUp(const Session& session, const std::string& folder);
uint64_t NewBackupId();
// The last folder is for the backup. REQUIRES: there are two or more.
Exit Merge(const Arguments& folders);

}  // namespace clusterkit::ctl

#endif  // CLUSTERKIT_TOOLS_CTL_TERMINAL_H_
