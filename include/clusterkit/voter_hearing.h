// When a node that has seen voters go knows the sets of copies again.

#ifndef CLUSTERKIT_VOTER_HEARING_H_
#define CLUSTERKIT_VOTER_HEARING_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/message.h"
#include "clusterkit/persistent_state.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// A voter is *lost* if it goes without a successor in its shard: it is forgotten, or gives its last
// slot away. The remaining voters may then be a majority in which nobody knows the latest set of
// copies. So each voter, admitted or new, first asks for the sets again. It has heard enough when
// it knows what half of the earlier voters hold. Half of the voters have one voter in common with
// each majority. A lost voter that still answers can tell its sets itself.
//
// A hearing goes on if this node ceases to be a voter, because new voters may rely on its answer.
//
// A part of VoterAdmission. Thread-compatible. Models: copies_fewer.pml and copies_newcomers.pml in
// verification/.
class VoterHearing {
 public:
  // `lost`: the value of lost() before a restart.
  explicit VoterHearing(LostVoters lost) : lost_(std::move(lost)) {}

  // Begins a hearing if voters were lost since the last view. `admitted`: this node is.
  void OnView(const ClusterView& view, bool admitted, Instant now);
  // `voter` is not lost if the next view lacks it. This node waits as a new voter in its place.
  void OnReplacedBySelf(const NodeId& voter);
  // A node has told all its sets, in answer to what this node sent at `sent`. Both nodes know of
  // the same voters. `counts`: the digest of these voters.
  void OnAnswer(const Header& teller, uint64_t counts, Instant sent);
  // Begins a hearing of the voters of the last view. Earlier answers count no more.
  void Begin(Instant now);
  // Ends a hearing, however little was heard.
  void End() { lost_ = {}; }

  bool IsVoter(const NodeId& node) const;  // In the last view.
  bool under_way() const { return lost_.to_hear > 0; }
  const LostVoters& lost() const { return lost_; }

 private:
  enum class Standing {
    kNoVoter,
    kNewcomer,  // Has accepted nothing, and replaces nobody.
    kHeir,      // Lacks what the voter before it knew.
    kAdmitted,  // Knows what it has accepted, but may have lost voters.
    kSettled,   // Uses its vote.
  };
  struct Seat {
    NodeId voter;
    ShardId shard;  // As it was: a lost voter may have joined another shard since.
  };

  static Standing StandingOf(const Header& voter);
  bool LosesVoters(const ClusterView& view) const;
  void Follow(const ClusterView& view, Instant now);
  bool KnowsWhoIsUnheard() const { return lost_.unheard.size() < LostVoters::kMostUnheard; }
  bool HeardEnough() const;

  LostVoters lost_;
  std::vector<Seat> seats_;  // Ascending by voter.
  uint64_t seats_version_ = 0;  // Of the view that they were last compared with.
  Standing self_ = Standing::kNoVoter;
  Instant since_ = Instant::InfiniteFuture();  // Earlier pings did not ask for sets.
  uint64_t counts_ = 0;                        // For which voters `answers_` were given.
  absl::btree_map<NodeId, Standing> answers_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_VOTER_HEARING_H_
