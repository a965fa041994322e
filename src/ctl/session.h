// What the commands of clusterkit-ctl share: the way to the nodes, and to the operator.

#ifndef CLUSTERKIT_CTL_SESSION_H_
#define CLUSTERKIT_CTL_SESSION_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/client/connection.h"
#include "ops/assessment.h"

namespace clusterkit::ctl {

using ops::Overview;

// Exit statuses. docs/operating_a_service.md lists them.
enum class Exit : uint8_t {
  kDone = 0,
  kRefused = 1,  // Or failed. Of `status`: the cluster is degraded.
  kUsage = 2,
  kNoAnswer = 3,
  kTimeUp = 4,
  kDown = 5,  // Of `status`.
};

// HOST:PORT, or a PORT of 127.0.0.1.
absl::StatusOr<Endpoint> ParseAddress(const std::string& text);

// Prints a line, whatever bytes it has, to standard output or standard error.
void Say(const std::string& line);
// Prints the error. Unavailable and PermissionDenied are kNoAnswer, DeadlineExceeded is kTimeUp.
Exit Fail(const absl::Status& error);
// Asks on the terminal, unless --yes was given. Cancelled: there is no terminal, or the answer is
// no.
absl::Status Confirm(const std::string& question);
// --timeout, or `usual` without it.
absl::Duration TimeLimit(absl::Duration usual);
std::string BytesText(uint64_t bytes);

// Thread-safe, but for set_address().
class Session {
 public:
  // `security` outlives this; null: none.
  Session(Endpoint address, SecureChannels* security)
      : address_(std::move(address)), security_(security) {}

  void set_address(Endpoint address) { address_ = std::move(address); }

  absl::StatusOr<std::unique_ptr<client::Connection>> Connect(const Endpoint& node,
                                                              absl::Duration timeout) const;
  // One request on an open connection. The error is that of the connection, or the node's answer.
  static absl::StatusOr<v1::OperatorResponse> Exchange(client::Connection& connection,
                                                       const v1::OperatorRequest& request,
                                                       absl::Duration timeout);
  // One request on a connection of its own, to this node and no other at its address. Unavailable
  // or PermissionDenied: there was no answer.
  absl::StatusOr<v1::OperatorResponse> Ask(const Overview::Node& node,
                                           v1::OperatorRequest request) const;
  // The cluster as the node at the address sees it, with what all others say within two seconds.
  absl::StatusOr<Overview> Look() const;
  // Looks again and again until `done` returns true or an error. Looks that fail are repeated for a
  // while. DeadlineExceeded, with `late`, after `limit`.
  absl::Status Await(absl::Duration limit, const std::string& late,
                     const std::function<absl::StatusOr<bool>(const Overview&)>& done) const;

 private:
  absl::StatusOr<v1::OperatorResponse> Ask(const Endpoint& node, const v1::OperatorRequest& request,
                                           absl::Duration timeout) const;

  Endpoint address_;
  SecureChannels* const security_;
};

// The node with this address, or whose id begins so. NotFound, or InvalidArgument for several.
absl::StatusOr<Overview::Node> FindNode(const Overview& overview, const std::string& name);

// Prints a line of progress when it has changed, once a second at most.
class Progress {
 public:
  void Show(const std::string& line);

 private:
  std::string shown_;
  absl::Time shown_at_ = absl::InfinitePast();
};

}  // namespace clusterkit::ctl

#endif  // CLUSTERKIT_CTL_SESSION_H_
