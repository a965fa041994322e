// SeedDialer looks seeds up, and has the node meet the addresses at which it may miss somebody.

#ifndef CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEED_DIALER_H_
#define CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEED_DIALER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/pass_pace.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/event.h"
#include "node/bootstrap/seeds.h"

namespace clusterkit {

// Members dial too, or a node that has lost its disk could found a second cluster. A Meet replaces
// the link to a known node and causes an event, so an address that has answered is left alone.
class SeedDialer {
 public:
  // `ports` must outlive this object. `seeds.buses` has no duplicates.
  SeedDialer(const SeedPorts& ports, const SeedOptions& seeds);

  void Tick(const ClusterView& view);
  // Only records the event, which may arrive within any call to the node.
  void OnEvent(const Event& event);

  // Whether a cluster has not had its time yet to answer at each seed, and to dial this node.
  bool Listens() const;
  bool is_seed() const { return is_seed_; }
  // For an operator: the seeds that do not answer. Empty, or to be appended to a sentence.
  std::string Trouble() const;

 private:
  struct Address {
    // kNamed: a living node names itself so. kAnswered: a node did that has another name.
    enum class State : uint8_t { kNew, kAsked, kSilent, kNamed, kAnswered } state = State::kNew;
    Instant since;
    Instant not_before = Instant::InfinitePast();  // For the next Meet.
    Instant met_at = Instant::InfinitePast();
  };
  struct Seed {
    Endpoint name;
    std::optional<std::vector<Endpoint>> addresses;  // Empty until the first lookup has ended.
    bool looking = false;
    Instant looked_at = Instant::InfinitePast();
  };

  void LookUp(size_t index, absl::Duration interval);
  void OnFound(Seed& seed, std::vector<Endpoint> found);
  // Brings `addresses_` up to date with the seeds, the `lost` members and the view.
  void Review(const std::vector<Endpoint>& lost, const ClusterView& view);
  bool Answers(const Seed& seed) const;
  void Meet(const Endpoint& bus, bool again);

  const SeedPorts& ports_;
  const decltype(SeedOptions::look_up) look_up_;
  const Instant began_;
  std::vector<Seed> seeds_;
  std::map<Endpoint, Address> addresses_;
  PassPace pace_;
  bool is_seed_ = false;
  std::string refusal_;  // The first one that an operator can mend.
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEED_DIALER_H_
