// The first version of a cluster that nodes with seeds found. Model: verification/founding.pml.

#ifndef CLUSTERKIT_SRC_ENGINE_SEEDS_FOUNDING_H_
#define CLUSTERKIT_SRC_ENGINE_SEEDS_FOUNDING_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "clusterkit/options.h"
#include "model/record_content.h"

namespace clusterkit::record {

struct Founder {
  Member member;  // With its id, shard, addresses and kind.
  std::string zone;
};

// What a new cluster begins with.
struct Charter {
  Ballot ballot;
  uint64_t generation = 0;
  uint64_t founded_at = 0;  // Above zero.
  uint64_t token_base = 0;
  std::shared_ptr<const GroupConfig> config = nullptr;
};

// A version in Phase::kSealing, in which the founders share the slots, and as many vote as would
// later. The first founder proposes it, and votes. Null: all founders are witnesses.
VersionPtr FoundingVersion(const std::vector<Founder>& founders, const Charter& charter,
                           const Options& options);

// The content that puts such a version in force.
Content FoundingInForce(Content first, const Options& options);

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_ENGINE_SEEDS_FOUNDING_H_
