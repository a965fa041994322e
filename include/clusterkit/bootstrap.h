// How a new cluster begins. A node that finds no cluster at its seeds cannot tell a first start
// from a broken network or lost disks. So a new node only joins. A cluster begins when an operator
// or an arbiter says so, or if the program has chosen BootstrapMode::kAutomatic.

#ifndef CLUSTERKIT_BOOTSTRAP_H_
#define CLUSTERKIT_BOOTSTRAP_H_

#include <cstdint>
#include <vector>

#include "clusterkit/types.h"

namespace clusterkit {

// In both modes a bootstrap needs the expected number of nodes, and a new node at each address to
// which the seeds lead. Only the first 64 addresses of a name count, and of them only those of the
// node's own IP family.
enum class BootstrapMode : uint8_t {
  kManual,  // By `clusterkit-ctl ADDRESS bootstrap`, Node::Bootstrap or Group::Bootstrap.
  // Also as soon as those conditions hold. A cluster whose nodes have all lost their files then
  // begins again, empty, and nobody is asked.
  kAutomatic,
};

// The argument of Node::Bootstrap and Group::Bootstrap.
struct BootstrapOrder {
  // How many nodes must take part, up to 1,024. 0 means the number that the node was told to
  // expect, less one for each seed or address that `without` excludes.
  int expect = 0;
  // Seeds, or addresses to which seeds lead, that need not answer. At most 64, with ports of the
  // same kind as those of the seeds. If a member runs at one of them, there will be two clusters.
  std::vector<Endpoint> without = {};
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BOOTSTRAP_H_
