// What passes between the core and the node's parts that look seeds up and call an arbiter.

#ifndef CLUSTERKIT_METADATA_BOOTSTRAP_SEED_PORT_H_
#define CLUSTERKIT_METADATA_BOOTSTRAP_SEED_PORT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit::metadata {

// The seeds of a node, as far as they were looked up.
struct Seeds {
  struct Seed {
    Endpoint name;
    // Ascending, and without the node's own. Empty until the first lookup has ended.
    std::optional<std::vector<Endpoint>> addresses = {};
    bool lists_self = false;
    friend bool operator==(const Seed&, const Seed&) = default;
  };

  std::vector<Seed> seeds;
  int expect = 1, copies = 1;
  bool keeps_data = false;  // Of an earlier cluster. The node may join one, but bootstraps none.
  bool automatic = false;   // See BootstrapMode.
};

// The address of a member of the group that the arbiter names.
struct Referral {
  Endpoint bus;
  uint64_t cluster = 0;
  friend bool operator==(const Referral&, const Referral&) = default;
};

// Arbiter::CompareAndSet, or without `desired` Arbiter::Read.
struct ArbiterCall {
  std::string expected = {};
  std::optional<std::string> desired = {};
  bool lists_pods = false;  // Arbiter::ListPods follows the read.
};
struct ArbiterAnswer {
  absl::Status status = {};
  std::string value = {};  // That was read.
  bool swapped = false;
  absl::StatusOr<std::vector<std::string>> pods = std::vector<std::string>();
};

// Inputs and outputs of a NodeCore, under the same rules.
class SeedPort {
 public:
  virtual void OnSeeds(const Seeds& seeds, Instant now) = 0;
  // Whether an unknown node has called since the last question, which the seeds may list by now.
  virtual bool TakeLookupWish() = 0;
  // For an operator. Empty: the node has a cluster, or is about to get one.
  virtual std::string WhyNoCluster() = 0;
  // See Node::Bootstrap. `order` is in range.
  virtual absl::Status Bootstrap(const BootstrapOrder& order, Instant now) = 0;

  // Call it before the node gains slots. `pod` is Arbiter::OwnPod.
  virtual void UseArbiter(std::string pod, Instant now) = 0;
  // The call must not begin before `now`. The next one comes after its answer.
  virtual std::optional<ArbiterCall> TakeArbiterCall(Instant now) = 0;
  virtual void OnArbiterAnswer(const ArbiterAnswer& answer, Instant now) = 0;
  // The newest version of that group's configuration that the arbiter is known to hold.
  virtual uint64_t ConfigAtArbiter(uint64_t cluster) = 0;

 protected:
  ~SeedPort() = default;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_BOOTSTRAP_SEED_PORT_H_
