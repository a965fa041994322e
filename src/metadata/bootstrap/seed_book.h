// SeedBook knows who has answered at the addresses of a node's seeds, and judges those answers.

#ifndef CLUSTERKIT_METADATA_BOOTSTRAP_SEED_BOOK_H_
#define CLUSTERKIT_METADATA_BOOTSTRAP_SEED_BOOK_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "clusterkit/message.h"
#include "metadata/bootstrap/seed_port.h"

namespace clusterkit::metadata {

// An address proves little: an orchestrator gives it to another application, while caches of the
// name still list it. Nor does the spelling of a name, which means other nodes in each namespace.
// So a peer counts as a node of the same application only if the seeds of each lead to the other,
// if most addresses of a seed lead to the peer's cluster, or if the arbiter names that cluster.
//
// Thread-compatible.
class SeedBook {
 public:
  // Caches of names are taken to be up to date after this time.
  static constexpr absl::Duration kLongestCache = absl::Minutes(1);

  struct Answer {
    NodeId node;
    std::optional<SeedGreeting> greeting;  // Empty: the node has told none, or was not dialled.
    Instant since;                         // When the node first answered here.
    bool trusted = false;
    bool doubted = false;  // The node is not trusted, but may be of this application.
  };
  struct Address {
    Instant listed_at;
    std::optional<Answer> answer = {};  // To the last dial.
    bool own = false;  // This node has reached itself here, and no other node since.
  };
  // Who has answered as a new node. A bootstrap needs all: silence may hide a cluster.
  struct RollCall {
    size_t needs = 1;  // So many founders, at least.
    // The addresses that have not answered so, and the seeds that lead nowhere. Ascending.
    std::vector<Endpoint> missing;
  };

  const std::optional<Seeds>& seeds() const { return seeds_; }
  const std::map<Endpoint, Address>& addresses() const { return addresses_; }
  void SetSeeds(Seeds seeds, const Endpoint& own, Instant now);
  // The addresses of members that were lost, which may have no seed but themselves.
  void SetLost(std::vector<Endpoint> lost, Instant now);
  void SetReferral(const std::optional<Referral>& referral, Instant now);

  // The fields that tell of the seeds.
  SeedGreeting Greeting() const;
  // Returns whether the node is of this application. `own`: what this node tells of itself.
  bool OnAnswer(const Endpoint& bus, const NodeId& node, const std::optional<SeedGreeting>& theirs,
                const SeedGreeting& own, Instant now);
  // A known node lives at the address. It is not dialled, so its last greeting counts no more.
  void OnKnown(const Endpoint& bus, const NodeId& node, Instant now);
  void OnSilent(const Endpoint& bus);
  // This node has dialled itself at an address with this host.
  void OnOwnHost(const std::string& host);
  // A member of some cluster has dialled this node, which has none.
  void OnInvited(std::string host, Instant now) { invitation_ = {std::move(host), now}; }
  void ForgetAnswers();

  bool LeadsTo(const NodeId& node) const;
  // Whether a seed is not looked up yet, or has a silent address that was listed after `since`.
  bool HasNewsSince(Instant since) const;
  // For an operator: what shows that a cluster exists. Empty: nothing does. Invitations count from
  // the time `since` on.
  std::string SignOfCluster(Instant since,
                            absl::FunctionRef<bool(const NodeId&)> is_unjoined) const;
  RollCall CallRoll(const BootstrapOrder& order,
                    absl::FunctionRef<bool(const NodeId&)> is_unjoined) const;
  // Whether an invitation has come to a node whose seeds can never lead to another node.
  bool IsStranded() const;
  // For an operator: the seeds that do not answer. Empty, or to be appended to a sentence.
  std::string Trouble() const;

 private:
  struct Invitation {
    std::string host;
    Instant at;
  };

  void List(Instant now);
  // A name often has addresses of a second IP family, at which nobody listens.
  std::vector<Endpoint> AddressesInUse(const Seeds::Seed& seed) const;
  // Whether `counts` holds for most addresses of the seed. This node is against, if it is listed.
  bool HoldsForMost(const Seeds::Seed& seed, absl::FunctionRef<bool(const Answer&)> counts) const;
  void Judge(const Endpoint& bus, const SeedGreeting& own, Answer& answer, Instant now) const;

  std::optional<Seeds> seeds_;
  Endpoint own_;
  std::vector<uint32_t> names_;  // See SeedGreeting.
  std::vector<Endpoint> lost_;
  std::optional<Referral> referral_;
  std::map<Endpoint, Address> addresses_;
  std::optional<Invitation> invitation_;  // The last one.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_BOOTSTRAP_SEED_BOOK_H_
