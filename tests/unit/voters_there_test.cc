// Which voters a primary without a lease takes for alive.

#include "engine/health/voters_there.h"

#include <array>

#include "absl/time/time.h"
#include "support/catch.h"

namespace clusterkit::health {
namespace {

constexpr absl::Duration kNodeTimeout = absl::Seconds(2);
constexpr VoterContact kOwnVote = {.self = true};
constexpr VoterContact kHeardVoter = {.linked = true, .silence = absl::Seconds(1)};

TEST_CASE("a voter is heard only while its link is open and carries messages") {
  const auto makes_majority = [](const VoterContact& voter) {
    return VotersAreThere(std::array{kOwnVote, voter, VoterContact{}}, 2, kNodeTimeout);
  };
  CHECK(makes_majority(kHeardVoter));
  CHECK(makes_majority({.linked = true, .silence = absl::ZeroDuration(), .reported = true}));
  CHECK_FALSE(makes_majority({.linked = false, .silence = absl::ZeroDuration()}));
  CHECK_FALSE(makes_majority({.linked = true, .silence = kNodeTimeout}));
  CHECK_FALSE(makes_majority({.linked = true}));
}

TEST_CASE("a voter that is heard vouches for the voters that nobody reports") {
  const bool reported = GENERATE(false, true);
  const VoterContact missed = {.reported = true};
  const std::array voters = {kOwnVote, kHeardVoter, VoterContact{.reported = reported}, missed,
                             missed};
  CHECK(VotersAreThere(voters, 3, kNodeTimeout) == !reported);
}

}  // namespace
}  // namespace clusterkit::health
