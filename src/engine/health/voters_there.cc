#include "engine/health/voters_there.h"

#include <algorithm>
#include <span>

#include "absl/time/time.h"

namespace clusterkit::health {

bool VotersAreThere(std::span<const VoterContact> voters, int quorum, absl::Duration node_timeout) {
  // A crash closes the links of a voter, and a power cut leaves them open but silent.
  const auto is_heard = [&](const VoterContact& voter) {
    return voter.linked && voter.silence && *voter.silence < node_timeout;
  };
  // A voter that is heard reports the voters that it misses, so the unreported ones count as there.
  const bool hears_a_voter = std::ranges::any_of(voters, is_heard);
  const auto is_there = [&](const VoterContact& voter) {
    return voter.self || is_heard(voter) || (hears_a_voter && !voter.reported);
  };
  return std::ranges::count_if(voters, is_there) >= quorum;
}

}  // namespace clusterkit::health
