// clusterkit-ctl bootstrap.

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "admin/commands/commands.h"
#include "base/status_macros.h"

namespace clusterkit::ctl {
namespace {

// Nodes that were started a moment ago may have to outwait a cache of DNS, which lasts 30 s.
constexpr absl::Duration kForAllToAnswer = absl::Seconds(40);

v1::OperatorRequest RequestOf(const BootstrapOrder& order) {
  v1::OperatorRequest request;
  v1::OperatorRequest::Bootstrap& bootstrap = *request.mutable_bootstrap();
  bootstrap.set_expect(order.expect);
  for (const Endpoint& address : order.without) {
    v1::OperatorRequest::Bootstrap::Address& added = *bootstrap.add_without();
    added.set_host(address.host);
    added.set_port(address.port);
  }
  return request;
}

bool IsUnderWay(const Overview& overview) {
  return overview.record().member() && !overview.shards().empty();
}

}  // namespace

absl::Status Bootstrap(const Session& session, const BootstrapOrder& order) {
  // A node that is still starting is worth a wait, but not one that turns this tool away.
  if (absl::Status first = session.Glance().status(); absl::IsPermissionDenied(first)) return first;
  const v1::OperatorRequest request = RequestOf(order);
  Progress progress(session);
  std::optional<absl::Duration> node_timeout;  // Set once the node has taken the order.
  std::string obstacle;
  const auto taken = [&](const Overview& now) -> absl::StatusOr<bool> {
    const absl::Status answer = session.AskFirst(now, request).status();
    if (absl::IsUnavailable(answer)) {
      obstacle = std::string(answer.message());
      // The ways out come at the end, because a healthy start passes through such obstacles.
      progress.Show(obstacle.substr(0, obstacle.find(": ")));
      return false;
    }
    CLUSTERKIT_RETURN_IF_ERROR(answer);
    node_timeout = absl::Milliseconds(now.node_timeout_ms());
    return true;
  };
  const absl::Status asked = session.Await(session.TimeLimit(kForAllToAnswer), "", taken);
  if (absl::IsDeadlineExceeded(asked)) {
    return obstacle.empty() ? session.Glance().status()
                            : absl::FailedPreconditionError("no cluster was begun: " + obstacle);
  }
  CLUSTERKIT_RETURN_IF_ERROR(asked);

  // The order lapses after a while, and a bootstrap that is abandoned needs a new one.
  const auto begun = [&](const Overview& now) -> absl::StatusOr<bool> {
    if (!now.has_record()) session.AskFirst(now, request).IgnoreError();
    if (!IsUnderWay(now)) return false;
    session.Say(absl::StrCat(now.group() ? "the group " : "the cluster ",
                             admin::ClusterIdText(now.record().cluster_id()), " has begun"));
    return true;
  };
  return session.Await(
      session.TimeLimit(absl::Seconds(20) + 2 * node_timeout.value_or(absl::ZeroDuration())),
      "the bootstrap has not ended: the logs of the nodes say what it waits for", begun);
}

}  // namespace clusterkit::ctl
