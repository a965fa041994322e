#include "metadata/voter_list.h"

#include <cstdint>

#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit::metadata {
namespace {

constexpr uint8_t kSeats = 7;

MemberId SeatOf(uint8_t number) { return {TestNode(number), number}; }

VoterList FirstSeats(uint8_t count) {
  VoterList voters;
  for (uint8_t number = 1; number <= count; ++number) voters = voters.With(SeatOf(number));
  return voters;
}

// Whether some partition of the seats leaves each list with a quorum on its own side.
bool CanDecideApart(const VoterList& one, const VoterList& other) {
  for (uint64_t side = 0; side < uint64_t{2} << kSeats; ++side) {
    const auto is_here = [side](const MemberId& id) { return (side >> id.storage_id & 1) != 0; };
    const auto is_there = [&](const MemberId& id) { return !is_here(id); };
    if (one.IsQuorum(is_here) && other.IsQuorum(is_there)) return true;
  }
  return false;
}

TEST_CASE("a quorum of a list of voters has more than half of its seats") {
  const auto [size, least] =
      GENERATE(table<uint8_t, uint64_t>({{1, 1}, {2, 2}, {3, 2}, {4, 3}, {5, 3}, {6, 4}}));
  const VoterList voters = FirstSeats(size);
  CHECK(voters.Margin([least = least](const MemberId& id) { return id.storage_id <= least; }) == 0);
  CHECK_FALSE(
      voters.IsQuorum([least = least](const MemberId& id) { return id.storage_id < least; }));
}

TEST_CASE("each quorum of a list of voters shares a voter with each quorum of the next list") {
  const VoterList voters = FirstSeats(GENERATE(range<uint8_t>(2, kSeats)));
  const MemberId outgoing = SeatOf(1), incoming = SeatOf(kSeats);
  const VoterList swapping = voters.Swapping(outgoing, incoming);
  for (const VoterList& next :
       {voters, voters.With(incoming), voters.Without(outgoing), swapping}) {
    CHECK(next.MayFollow(voters));
    CHECK_FALSE(CanDecideApart(voters, next));
  }
  const VoterList swapped = swapping.Without(outgoing);
  CHECK(swapped.MayFollow(swapping));
  CHECK_FALSE(CanDecideApart(swapping, swapped));
}

TEST_CASE("a voter is not replaced in one step, because the two lists could decide apart") {
  const VoterList voters = FirstSeats(3), next = voters.Without(SeatOf(1)).With(SeatOf(4));
  CHECK(CanDecideApart(voters, next));
  CHECK_FALSE(next.MayFollow(voters));
}

}  // namespace
}  // namespace clusterkit::metadata
