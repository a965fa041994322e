// A member's side of the group's configuration and of its named values.

#ifndef CLUSTERKIT_GROUP_SHARED_CONFIG_H_
#define CLUSTERKIT_GROUP_SHARED_CONFIG_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "clusterkit/group_worker.h"
#include "group/grant_dispatcher.h"
#include "metadata/hosting.h"
#include "metadata/owner_report.h"

namespace clusterkit {

// InvalidArgument: a value of the request could never be stored.
absl::Status CheckSize(const metadata::ConfigRequest& request);

// Loop thread only. One request at a time is with the controller.
class SharedConfig {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<uint64_t>)>;

  // `dispatcher` outlives this.
  SharedConfig(GrantDispatcher& dispatcher, decltype(Ownership::on_config) on_config)
      : dispatcher_(dispatcher), on_config_(std::move(on_config)) {}

  // The errors of Node::SetConfig.
  // `done` only queues a call, and is moved from only after OK.
  absl::Status Add(metadata::ConfigRequest request, Done& done, Instant deadline);
  // Tells the host what `hosting`, which may be null, has for it. Updates the requests in `report`
  // for the controller. A change is confirmed only up to the version `durable`.
  void Advance(const metadata::Hosting* hosting, const NodeId& self, uint64_t durable, Instant now,
               metadata::OwnerReport& report);
  // The answer to a request that was sent is lost, so a second try could count twice.
  void OnMembershipEnded();
  void FailAll(const absl::Status& why);

 private:
  struct Call {
    metadata::ConfigRequest request;  // Its id is zero until it is sent.
    Done done;
    Instant deadline;
  };

  absl::StatusOr<uint64_t> ResultOf(const metadata::ConfigAnswer& answer) const;
  void Finish(absl::StatusOr<uint64_t> result);

  GrantDispatcher& dispatcher_;
  const decltype(Ownership::on_config) on_config_;
  uint64_t heard_ = 0, sent_ = 0;
  std::deque<Call> calls_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_SHARED_CONFIG_H_
