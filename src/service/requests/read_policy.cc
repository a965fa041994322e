#include "service/requests/read_policy.h"

#include "absl/status/status.h"

namespace clusterkit {
namespace {

using Wish = ServiceContext::LeaseWish;

constexpr absl::Duration kAfterWish = absl::Minutes(1);

}  // namespace

void ReadPolicy::Tick() {
  const Instant now = context_.Now();
  const Wish wish = context_.TakeLeaseWish();
  if (wish != Wish::kNone) by_lease_until_ = now + kAfterWish;
  const Options& present = context_.node().options();
  const ReadMode mode = context_.options().reads;
  const bool automatic = mode == ReadMode::kAuto && present.QuickDetection();
  const bool confirms = mode == ReadMode::kConfirmed || (automatic && now >= by_lease_until_);
  if (confirms == present.confirms_reads) return;
  if (automatic && wish == Wish::kFastRead && context_.View()->record() != nullptr) {
    context_.Say(absl::UnavailableError(
        "fast reads rest on a lease, so a successor would wait for about a node timeout if this "
        "node fell silent: use safe reads, or choose ReadMode::kConfirmed (--reads=confirmed)"));
  }
  Options options = present;
  options.confirms_reads = confirms;
  if (const absl::Status set = context_.node().Reconfigure(options); !set.ok()) context_.Say(set);
}

}  // namespace clusterkit
