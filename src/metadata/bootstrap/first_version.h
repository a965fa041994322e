// Bootstrap: how new nodes find their cluster by seeds, or agree on the first version of a new one.
//
// Raft needs a first list of voters, and nothing can agree on that list for it. The danger is that
// two sets of nodes each begin a cluster. So a new node first dials all its seeds, and joins any
// cluster that it finds there (SeedBook, SeedDialer). Only if each address has a new node, and an
// operator, an arbiter or BootstrapMode::kAutomatic allows it, one node proposes a first version
// (UnjoinedPeers). That version takes effect when all nodes that it names have saved it (Sealing).
//
// This header makes that first version. Model: verification/founding.pml.

#ifndef CLUSTERKIT_METADATA_BOOTSTRAP_FIRST_VERSION_H_
#define CLUSTERKIT_METADATA_BOOTSTRAP_FIRST_VERSION_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "clusterkit/options.h"
#include "metadata/content.h"

namespace clusterkit::metadata {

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
VersionPtr BootstrapVersion(const std::vector<Founder>& founders, const Charter& charter,
                            const Options& options);

// The content that puts such a version in force.
Content BootstrapInForce(Content first, const Options& options);

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_BOOTSTRAP_FIRST_VERSION_H_
