// When a voter that has lost other voters knows the sets of copies again.

#ifndef CLUSTERKIT_VOTER_HEARING_H_
#define CLUSTERKIT_VOTER_HEARING_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/container/btree_set.h"
#include "clusterkit/message.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// When voters are lost without successors, the remaining voters may be a majority in which nobody
// knows the latest set of copies. So each remaining voter first asks the others for their sets. It
// has heard enough when it knows what half of the earlier voters hold, itself included. Half of the
// voters have one voter in common with each majority.
//
// A part of VoterAdmission. Thread-compatible. Models: copies_fewer.pml and copies_newcomers.pml in
// verification/.
class VoterHearing {
 public:
  // `to_hear`: the value of to_hear() before a restart.
  explicit VoterHearing(uint32_t to_hear) : to_hear_(to_hear), resumed_(to_hear > 0) {}

  // `voters`: ascending. A hearing begins if they are fewer than before, or if `hear_anyway`.
  void OnVoters(const std::vector<NodeId>& voters, bool hear_anyway, Instant now);
  // A voter has told all its sets, in answer to what this node sent at `sent`. `counts`: the digest
  // of the voters, on which both nodes agree.
  void OnAnswer(const Header& voter, uint64_t counts, Instant sent);
  // Ends a hearing, however little was heard.
  void End();

  // Of how many voters this node has to know the sets. Zero: no hearing is under way.
  uint32_t to_hear() const { return to_hear_; }

 private:
  void Follow(const std::vector<NodeId>& voters);
  bool HeardEnough() const;

  uint32_t to_hear_;
  bool resumed_;  // The hearing began before a restart, so `lost_` is not known.
  std::vector<NodeId> voters_;
  absl::btree_set<NodeId> added_;  // Voters that came while none went: they may be newcomers.
  size_t lost_ = 0;  // Voters that have gone during this hearing, with a successor or without.
  Instant since_ = Instant::InfiniteFuture();  // Earlier pings did not ask for sets.
  struct Answers {
    uint64_t counts = 0;
    absl::btree_set<NodeId> admitted;   // These know what they have accepted.
    absl::btree_set<NodeId> newcomers;  // These have accepted nothing, and replace nobody.
  } answers_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_VOTER_HEARING_H_
