// These functions are the core's SeedPort.

#include <cstdint>
#include <optional>

#include "core/impl.h"

namespace clusterkit {

void NodeCore::Impl::OnSeeds(const record::Seeds& seeds, Instant now) {
  Begin(now);
  if (process_.gone) return;
  seeds_.OnSeeds(seeds);
  Settle();
}

void NodeCore::Impl::UseArbiter(Instant now) {
  Begin(now);
  arbitration_.Enable();
  if (!process_.gone) Settle();
}

std::optional<record::ArbiterCall> NodeCore::Impl::TakeArbiterCall(Instant now) {
  return process_.gone ? std::nullopt : arbitration_.TakeCall(now);
}

void NodeCore::Impl::OnArbiterAnswer(const record::ArbiterAnswer& answer, Instant now) {
  Begin(now);
  if (process_.gone) return;
  arbitration_.OnAnswer(answer, process_.now);
  Settle();
}

uint64_t NodeCore::Impl::ConfigAtArbiter(uint64_t cluster) {
  return arbitration_.MandateOf(cluster, process_.now).value_or(record::Mandate()).config;
}

}  // namespace clusterkit
