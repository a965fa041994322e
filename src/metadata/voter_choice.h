// Which members of a cluster vote on its metadata.

#ifndef CLUSTERKIT_METADATA_VOTER_CHOICE_H_
#define CLUSTERKIT_METADATA_VOTER_CHOICE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "health/condition.h"
#include "metadata/voter_list.h"

namespace clusterkit::metadata {

struct Contender {
  MemberId id;
  std::string host;  // Members with the same host fail together.
  // kAway: the member is behind, or silent for a short while. kFailed: the member has been silent
  // for so long that its vote had better go to another one.
  health::Condition condition = health::Condition::kHealthy;
  std::string zone = {};  // Members with the same zone fail together. Empty: the host is a zone.
};

struct VoterPolicy {
  size_t max_voters = 5;  // At least 1.
  // If false, no zone keeps a voter. An orchestrator, for example, replaces workers in any zone.
  bool failed_return = true;
};

// The list of voters after the next change, or nothing if the list is as good as it can be.
//
// The list is to have the greatest odd length that `max_voters` and the living members allow, and
// to be spread over zones, and within them over hosts. Failures alone never shorten it below three
// voters or three zones. A voter that is no member goes at once. A failed voter is swapped for a
// successor that is ready, unless the successor would give its zone or host a majority. The
// controller stays.
//
// Among members that are equally good for the spread, the one in the best condition gets a vote,
// and the one in the worst condition loses it. A slow voter goes only if the spread gains by
// that, because a commit does not wait for a slow minority.
//
// Where failed members do not return, any successor will do, and their zones do not count.
//
// REQUIRES: `controller` is a voter.
std::optional<VoterList> NextVoters(const VoterList& voters, const std::vector<Contender>& members,
                                    const MemberId& controller, const VoterPolicy& policy);

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_VOTER_CHOICE_H_
