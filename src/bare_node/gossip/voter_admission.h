// When a node that has just become a voter may use its vote.

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_VOTER_ADMISSION_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_VOTER_ADMISSION_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/failover_coordinator.h"
#include "clusterkit/message.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "clusterkit/voter_sets.h"

namespace clusterkit {

// A new voter does not know how the others have voted, nor whose leases they have confirmed. And
// the voter whose place it took may live on without knowing that. So a new voter abstains: it
// neither votes nor confirms leases until a majority without it has told it that they count the
// same voters as it does, and that no vote of theirs may still be counted. After that, no majority
// with the replaced voter can come about any more, and the new voter knows every epoch that was
// voted in. The replaced voter may be one of those who tell: then none of its votes is unknown.
//
// A witness is a voter from its first start, before it has met its cluster. So no voter is admitted
// while it knows of no slots.
//
// Thread-compatible. Models: replacement.pml, lease.pml and two_voters.pml in verification/.
class VoterAdmission {
 public:
  // `sets` outlives this. `memory`: from before a restart.
  VoterAdmission(const VoterSets& sets, const VoterMemory& memory)
      : sets_(&sets),
        memory_{.admitted = memory.admitted, .inherits = memory.inherits, .former = memory.former} {
  }

  using Promotion = FailoverCoordinator::Promotion;
  void OnPromoted(const Promotion& promotion) { promotion_ = promotion; }

  // Both return the epoch at or below which this node must not vote, when it has just been
  // admitted. `current_epoch`: the greatest epoch known. Call OnView whenever the view has changed,
  // and from time to time.
  std::optional<Epoch> OnView(const ClusterView& view, Epoch current_epoch, Instant now);
  // A voter answered what this node sent at `sent`.
  // `confirms`: the answer supports a lease.
  std::optional<Epoch> OnAnswer(const ClusterView& view, const Header& voter, bool confirms,
                                Instant sent, Epoch current_epoch);

  // This node is a voter that may not use its vote yet.
  bool Abstains() const { return waiting_.has_value(); }
  // Whether this node took the place of a voter, and does not know yet what that one knew.
  bool inherits() const { return memory_.inherits; }
  // Whom to ask beside the voters.
  std::vector<NodeId> FormerVoters() const;
  const VoterMemory& memory() const { return memory_; }
  // Whether the node's own answer counts towards its own lease. It does not before the node knows
  // what the voter whose place it took has told others, of its own successor and of other voters.
  bool SupportsOwnLease() const { return !waiting_ || !waiting_->replaces; }

 private:
  struct Waiting {
    // clang knows initialisers of nested members too late.
    Waiting() : replaces(false), predecessor(false), overruled(false), counts(0) {}
    Instant since;
    bool replaces;  // It took the place of a voter, perhaps before a restart.
    // Another primary of our shard has not said yet that it knows of us. It may live on, vote and
    // serve, also if its process was gone for a while. As the view has it, so that a restart does
    // not lose it, and an operator can have it forgotten.
    bool predecessor;
    bool overruled;  // By an operator: there is no predecessor.
    // Who has answered with this digest of the voters, and whether it abstains itself.
    uint64_t counts;
    absl::btree_map<NodeId, bool> told;
  };

  bool TakesPlace(const ClusterView& view) const;
  std::optional<Epoch> Admit(const ClusterView& view, Epoch current_epoch);
  void BeginWaiting(const ClusterView& view, Instant now);

  const VoterSets* sets_;
  VoterMemory memory_;
  bool is_voter_ = false;
  bool first_view_ = true;
  std::optional<Promotion> promotion_;  // Shows in the next view.
  std::optional<Waiting> waiting_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_VOTER_ADMISSION_H_
