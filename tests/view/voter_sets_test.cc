#include "clusterkit/voter_sets.h"

#include <vector>

#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

using Ids = std::vector<Voter>;

Ids Members(std::initializer_list<uint8_t> numbers) {
  Ids ids;
  for (const uint8_t n : numbers) ids.push_back({TestNode(n)});
  return ids;
}
VoterSets::Answer Answer(uint8_t voter, const Ids& counts, int second = 0) {
  return {TestNode(voter), VoterSets::Digest(counts), At(absl::Seconds(second))};
}

TEST_CASE("more than half of the voters are a majority, since the last of them answered") {
  const Ids voters = Members({1, 2, 3});
  VoterSets sets;
  sets.Follow(voters);
  CHECK_FALSE(sets.MajoritySince({Answer(1, voters, 5)}));
  CHECK(sets.MajoritySince({Answer(1, voters, 5), Answer(3, voters, 2)}) == At(absl::Seconds(2)));
  CHECK(sets.MajoritySince({Answer(1, voters, 5), Answer(2, voters, 3), Answer(3, voters, 2)}) ==
        At(absl::Seconds(3)));
}

TEST_CASE("who is no voter does not count, nor does who answers for a set that is not known") {
  const Ids voters = Members({1, 2, 3});
  VoterSets sets;
  sets.Follow(voters);
  CHECK_FALSE(sets.MajoritySince({Answer(1, voters), Answer(7, voters)}));
  const Ids other = Members({1, 2, 4});
  CHECK_FALSE(sets.MajoritySince({Answer(1, voters), Answer(2, other)}));
  sets.Learn(other);
  CHECK(sets.MajoritySince({Answer(1, voters), Answer(2, other)}));
}

TEST_CASE("an old and a new majority without a common voter cannot both come about") {
  // 9 replaced 1. Voter 2 has heard of that, 1 has not.
  const Ids before = Members({1, 2, 3}), after = Members({2, 3, 9});
  VoterSets sets;
  sets.Follow(before);
  sets.Learn(after);
  CHECK_FALSE(sets.MajoritySince({Answer(1, before), Answer(2, after)}));
  CHECK(sets.MajoritySince({Answer(9, after), Answer(2, after)}));
  CHECK(sets.MajoritySince({Answer(2, after), Answer(3, before)}));  // Both count both.
}

TEST_CASE("the greatest number of voters that one of them counts decides") {
  const Ids few = Members({1, 2, 3}), many = Members({1, 2, 3, 4, 5});
  VoterSets sets;
  sets.Follow(few);
  sets.Learn(many);
  CHECK(sets.MajoritySince({Answer(1, few), Answer(2, few)}));
  CHECK_FALSE(sets.MajoritySince({Answer(1, few), Answer(2, many)}));
  CHECK(sets.MajoritySince({Answer(1, few), Answer(2, many), Answer(3, few)}));
}

TEST_CASE("who does not say whom it counts is taken to agree with this node") {
  VoterSets sets;
  sets.Follow(Members({1, 2, 3}));
  CHECK(sets.Knows(0));
  CHECK(sets.MajoritySince({{TestNode(1), 0, At({})}, {TestNode(2), 0, At({})}}));
}

TEST_CASE("a bounded number of sets is remembered, and always this node's own") {
  VoterSets sets;
  const Ids own = Members({1, 2, 3});
  sets.Follow(own);
  sets.Learn(Members({200}));
  for (uint8_t n = 4; n < 4 + VoterSets::kMaxSets - 2; ++n) sets.Learn(Members({n}));
  CHECK(sets.Knows(VoterSets::Digest(Members({200}))));
  sets.Learn(Members({100}));
  CHECK_FALSE(sets.Knows(VoterSets::Digest(Members({200}))));
  CHECK(sets.Knows(VoterSets::Digest(Members({4}))));
  CHECK(sets.own_voters() == own);
}

TEST_CASE("what a voter answered in its first time as a voter does not count with later answers") {
  // 1 was replaced, and has come back in the place of its successor.
  Ids again = Members({1, 2, 3});
  const Ids first = again;
  again[0].turn = 2;
  VoterSets sets;
  sets.Follow(again);
  sets.Learn(first);
  CHECK_FALSE(sets.MajoritySince({Answer(1, first), Answer(2, again)}));
  CHECK(sets.MajoritySince({Answer(1, again), Answer(2, again)}));
  CHECK(sets.MajoritySince({Answer(2, first), Answer(3, again)}));  // Both count both.
}

TEST_CASE("what this node counted before is known, since peers may still count so") {
  VoterSets sets;
  const Ids before = Members({1, 2, 3});
  sets.Follow(before);
  sets.Follow(Members({2, 3, 9}));
  CHECK(sets.Knows(VoterSets::Digest(before)));
  sets.Follow(before);
  CHECK(sets.own() == VoterSets::Digest(before));
}

}  // namespace
}  // namespace clusterkit
