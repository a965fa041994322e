#include "metadata/bootstrap/carry_over.h"

#include <algorithm>
#include <cstddef>

namespace clusterkit::metadata {

uint64_t TokenClock::Read(Instant now) const {
  const auto passed = static_cast<uint64_t>(absl::ToInt64Microseconds(now - at));
  return std::min(value + passed, kGreatestToldToken);
}

uint64_t AgreedTime(std::vector<uint64_t> clocks) {
  const auto median = clocks.begin() + static_cast<ptrdiff_t>((clocks.size() - 1) / 2);
  std::ranges::nth_element(clocks, median);
  return *median;
}

CarryOver Combine(const std::optional<CarryOver>& first, const CarryOver& second) {
  CarryOver both = first.value_or(second);
  both.token = std::min(std::max(both.token, second.token), kGreatestToldToken);
  if (second.config != nullptr &&
      (both.config == nullptr || second.config->version > both.config->version))
    both.config = second.config;
  return both;
}

std::shared_ptr<const GroupConfig> CarriedOver(const std::shared_ptr<const GroupConfig>& config) {
  if (config == nullptr) return nullptr;
  return config->Renumbered(config->version + kEpochGap);
}

bool Supersedes(const Content& group, const std::shared_ptr<const GroupConfig>& config) {
  if (config == nullptr || group.config == nullptr) return config == nullptr;
  return group.config->version > config->version || *group.config == *config;
}

bool HasInherited(const Content& group, uint64_t cluster, const CarryOver& carry_over) {
  if (carry_over.cluster == cluster) return true;
  return carry_over.token <= group.renewed_above && Supersedes(group, carry_over.config) &&
         (!carry_over.yielded || group.merge.cluster == carry_over.cluster);
}

}  // namespace clusterkit::metadata
