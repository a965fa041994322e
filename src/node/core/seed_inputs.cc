// These functions are the core's SeedPort.

#include <cstdint>
#include <optional>

#include "node/core/impl.h"

namespace clusterkit {

void NodeCore::Impl::OnSeeds(const metadata::Seeds& seeds, Instant now) {
  Begin(now);
  if (process_.gone) return;
  seeds_.OnSeeds(seeds);
  Settle();
}

absl::Status NodeCore::Impl::Bootstrap(const BootstrapOrder& order, Instant now) {
  Begin(now);
  if (process_.gone) return absl::FailedPreconditionError("this node has ended");
  absl::Status status = seeds_.has_seeds()
                            ? protocol_->Bootstrap(order)
                            : absl::FailedPreconditionError("a bootstrap needs a node with seeds");
  Settle();
  return status;
}

void NodeCore::Impl::UseArbiter(std::string pod, Instant now) {
  Begin(now);
  arbitration_.Enable({std::move(pod), table().self().bus});
  if (!process_.gone) Settle();
}

std::optional<metadata::ArbiterCall> NodeCore::Impl::TakeArbiterCall(Instant now) {
  return process_.gone ? std::nullopt : arbitration_.TakeCall(now);
}

void NodeCore::Impl::OnArbiterAnswer(const metadata::ArbiterAnswer& answer, Instant now) {
  Begin(now);
  if (process_.gone) return;
  arbitration_.OnAnswer(answer, process_.now);
  Settle();
}

uint64_t NodeCore::Impl::ConfigAtArbiter(uint64_t cluster) {
  return arbitration_.MandateOf(cluster, process_.now).value_or(metadata::Mandate()).config;
}

}  // namespace clusterkit
