// Whether the voters that answered are a majority.

#ifndef CLUSTERKIT_VOTER_SETS_H_
#define CLUSTERKIT_VOTER_SETS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// While a voter is being replaced, nodes differ on who votes. Then an old and a new majority can be
// without a common voter, and both could decide. So each voter says with its answer whom it counts
// among the voters. Answers are a majority only if each of these voters is counted by all the
// others, and if they are more than half of the greatest number that one of them, or this node,
// counts.
//
// A voter that was replaced may come back as a voter. What it answered the first time does not
// count together with answers from its second time. So voters are told apart by their turns, too.
//
// A set of voters is named by its digest. Zero means that a peer does not say whom it counts; then
// it is taken to count the same voters as this node. Thread-compatible.
class VoterSets {
 public:
  // More sets than this are not remembered; the oldest go first. A set of a peer that is not
  // remembered has to be asked for.
  static constexpr size_t kMaxSets = 64;

  // `voters`, here and below: ascending, no node twice.
  static uint64_t Digest(const std::vector<Voter>& voters);

  // Whom this node counts from now on: the voters of its view. True if anything has changed.
  bool Follow(const ClusterView& view);
  void Follow(std::vector<Voter> voters);
  // Whom a peer counts, by its own word.
  void Learn(std::vector<Voter> voters);

  uint64_t own() const { return sets_.back().digest; }
  const std::vector<Voter>& own_voters() const { return sets_.back().voters; }
  bool Knows(uint64_t digest) const { return Find(digest) != nullptr; }
  // How many voters a set has; zero if it is not known.
  size_t CountOf(uint64_t digest) const;

  struct Answer {
    NodeId voter;
    uint64_t counts = 0;  // Digest of whom it counts.
    Instant at;
  };
  // The latest moment since which a majority has answered; empty if no majority has. `answers`: one
  // for each voter at most. Answers of voters whose sets are not known do not count.
  std::optional<Instant> MajoritySince(const std::vector<Answer>& answers) const;

 private:
  struct Set {
    uint64_t digest = 0;
    std::vector<Voter> voters;
  };
  struct Group {  // Answers of voters that count the same.
    const Set* set;
    std::vector<const Answer*> answers;
  };
  const Set* Find(uint64_t digest) const;
  // Calls `fn` with each majority that the answers hold: the answers of all voters that count each
  // other, and how many of them are needed.
  using Majority = absl::FunctionRef<void(std::vector<const Answer*>&, size_t needed)>;
  void ForEachMajority(const std::vector<Answer>& answers, Majority fn) const;
  void FindMajority(const std::vector<Group>& groups, Majority fn) const;
  void Trim();

  std::vector<Set> sets_ = {{Digest({}), {}}};  // The latest last. The last one is our own.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_VOTER_SETS_H_
