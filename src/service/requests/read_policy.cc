#include "service/requests/read_policy.h"

#include <algorithm>

#include "absl/status/status.h"

namespace clusterkit {
namespace {

using LeaseRequest = ServiceContext::LeaseRequest;

constexpr absl::Duration kAfterFastRead = absl::Minutes(1);
// A leader repeats its request in each tick, for as long as its replicas are silent.
constexpr absl::Duration kAfterSilence = absl::Seconds(1);

}  // namespace

void ReadPolicy::Tick() {
  const Instant now = context_.Now();
  const LeaseRequest request = context_.TakeLeaseRequest();
  if (request == LeaseRequest::kFastRead) by_lease_until_ = now + kAfterFastRead;
  if (request == LeaseRequest::kSilentCopy)
    by_lease_until_ = std::max(by_lease_until_, now + kAfterSilence);
  const Options& present = context_.node().options();
  const ReadMode mode = context_.options().reads;
  const bool automatic = mode == ReadMode::kAuto && present.QuickDetection();
  const bool confirms = mode == ReadMode::kConfirmed || (automatic && now >= by_lease_until_);
  if (confirms == present.confirms_reads) return;
  if (automatic && request == LeaseRequest::kFastRead && context_.View()->record() != nullptr) {
    context_.Say(absl::UnavailableError(
        "fast reads rest on a lease, so a successor would wait for about a node timeout if this "
        "node fell silent: use safe reads, or choose ReadMode::kConfirmed (--reads=confirmed)"));
  }
  Options options = present;
  options.confirms_reads = confirms;
  if (const absl::Status set = context_.node().Reconfigure(options); !set.ok()) context_.Say(set);
}

}  // namespace clusterkit
