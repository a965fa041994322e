// How tokens keep growing, and a configuration lasts, from one group to the next.

#ifndef CLUSTERKIT_METADATA_BOOTSTRAP_CARRY_OVER_H_
#define CLUSTERKIT_METADATA_BOOTSTRAP_CARRY_OVER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "clusterkit/time.h"
#include "metadata/content.h"

namespace clusterkit::metadata {

// A node's clock for tokens, as it was at some moment. See Options::token_floor.
struct TokenClock {
  uint64_t value = 0;
  Instant at;

  uint64_t Read(Instant now) const;
};

// The lower median, which one wrong clock cannot raise. REQUIRES: there is a clock.
uint64_t AgreedTime(std::vector<uint64_t> clocks);

// The greater token and the newer configuration. The rest is that of `first`, if there is one.
CarryOver Combine(const std::optional<CarryOver>& first, const CarryOver& second);

// The configuration under a version above those that its former group may have made unseen.
std::shared_ptr<const GroupConfig> CarriedOver(const std::shared_ptr<const GroupConfig>& config);

// Whether a member that knows `config` can go on with the group's, and hears no version twice.
bool Supersedes(const Content& group, const std::shared_ptr<const GroupConfig>& config);

// Whether the group has nothing more to take over from the carry-over.
bool HasInherited(const Content& group, uint64_t cluster, const CarryOver& carry_over);

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_BOOTSTRAP_CARRY_OVER_H_
