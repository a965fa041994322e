// When a node that has just become a voter may use its vote.

#ifndef CLUSTERKIT_VOTER_ADMISSION_H_
#define CLUSTERKIT_VOTER_ADMISSION_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/message.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "clusterkit/voter_hearing.h"
#include "clusterkit/voter_sets.h"

namespace clusterkit {

// A new voter does not know how the others have voted, nor whose leases they have confirmed. And
// the voter whose place it took may live on without knowing that. So a new voter abstains: it
// neither votes nor confirms leases until a majority without it has told it that they count the
// same voters as it does, and that no vote of theirs may still be counted. After that, no majority
// with the replaced voter can come about any more, and the new voter knows every epoch that was
// voted in. The replaced voter may be one of those who tell: then none of its votes is unknown.
//
// Shards with safe writes need more. A vote matters for seconds, but the sets of copies that voters
// have accepted matter as long as the shard lives. So whoever tells a new voter tells it those
// sets, too. When voters are lost, the others have to hear of the sets again: see VoterHearing.
//
// A witness is a voter from its first start, before it has met its cluster. So no voter is admitted
// while it knows of no slots. Nodes that get slots before they meet their cluster admit each other,
// but only provisionally while slots are without an owner. Such a voter is new again when it meets
// an owner of further slots whose shard has had safe writes.
//
// Thread-compatible. Models: replacement.pml, lease.pml, two_voters.pml, copies_voters.pml and
// copies_newcomers.pml in verification/.
class VoterAdmission {
 public:
  // `sets` outlives this. `memory`: from before a restart.
  VoterAdmission(const VoterSets& sets, const VoterMemory& memory)
      : sets_(&sets), memory_(memory), hearing_(memory.lost) {}

  // This node took the place of a primary.
  struct Promotion {
    NodeId replaced;
    // With votes. Otherwise an operator answers for it that `replaced` is gone, though not for what
    // `replaced` knew.
    bool elected;
    bool was_admitted;  // `replaced` was a voter, and did not abstain.
  };
  void OnPromoted(const Promotion& promotion) {
    promotion_ = promotion;
    memory_.provisional = false;
  }

  // Both return the epoch at or below which this node must not vote, when it has just been
  // admitted. `current_epoch`: the greatest epoch known. `sets_matter`: shards may have safe
  // writes. Call OnView whenever the view has changed, and from time to time.
  std::optional<Epoch> OnView(const ClusterView& view, bool sets_matter, Epoch current_epoch,
                              Instant now);
  // A voter answered what this node sent at `sent`, and has told all sets of copies that it holds.
  // `confirms`: the answer supports a lease.
  std::optional<Epoch> OnAnswer(const ClusterView& view, const Header& voter, bool confirms,
                                Instant sent, Epoch current_epoch);

  // This node is a voter that may not use its vote yet.
  bool Abstains() const { return waiting_.has_value(); }
  // Voters were lost. In shards with safe writes this node may not use its vote yet.
  bool MustHear() const { return hearing_.under_way(); }
  // Whether this node took the place of a voter, and does not know yet what that one knew.
  bool inherits() const { return memory_.inherits; }
  bool provisional() const { return memory_.provisional; }
  // Whom to ask beside the voters.
  std::vector<NodeId> FormerVoters() const;
  VoterMemory memory() const;
  // An operator decides that this node shall not wait for what nobody can tell it any more. Safe
  // writes may be lost by that. Changes nothing, and returns false, if it waits for nothing of the
  // kind.
  bool GiveUpLearning();
  // Whether the node's own answer counts towards its own lease. It does not before the node knows
  // what the voter whose place it took has told others, of its own successor and of other voters.
  bool SupportsOwnLease() const { return !waiting_ || !waiting_->replaces; }

 private:
  struct Waiting {
    // clang knows initialisers of nested members too late.
    Waiting() : replaces(false), predecessor(false), overruled(false), untold(false), counts(0) {}
    Instant since;
    bool replaces;  // It took the place of a voter, perhaps before a restart.
    // Another primary of our shard has not said yet that it knows of us. It may live on, vote and
    // serve, also if its process was gone for a while. As the view has it, so that a restart does
    // not lose it, and an operator can have it forgotten.
    bool predecessor;
    bool overruled;  // By an operator: there is no predecessor.
    // No votes have told it which sets of copies its shard has.
    bool untold;
    // By those who count the same voters. `sets_` may move on.
    struct Told {
      bool abstains = false;
      bool misses_sets = false;  // A voter that is gone may have known more than this one.
    };
    uint64_t counts;
    absl::btree_map<NodeId, Told> told;
  };

  bool TakesPlace(const ClusterView& view) const;
  int SlotsOwned(const ClusterView& view);
  bool JoinsCluster(const ClusterView& view);
  std::optional<Epoch> Admit(const ClusterView& view, Epoch current_epoch);
  void FollowHearing(const ClusterView& view, Instant now);
  void BeginWaiting(const ClusterView& view, Instant now);

  const VoterSets* sets_;
  VoterMemory memory_;  // Without `lost`, which belongs to `hearing_`.
  VoterHearing hearing_;
  bool sets_matter_ = false;
  bool is_voter_ = false;
  bool first_view_ = true;
  std::pair<uint64_t, int> counted_by_;  // The voters and assigned slots of `slots_owned_`.
  int slots_owned_ = 0;
  int most_slots_owned_ = 0;  // By anybody, in any view since this node was alone.
  std::optional<Promotion> promotion_;  // Shows in the next view.
  std::optional<Waiting> waiting_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_VOTER_ADMISSION_H_
