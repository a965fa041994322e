// Which members of a cluster vote on its metadata.

#ifndef CLUSTERKIT_SRC_ENGINE_RECORD_VOTER_CHOICE_H_
#define CLUSTERKIT_SRC_ENGINE_RECORD_VOTER_CHOICE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "model/voter_list.h"

namespace clusterkit::record {

struct Contender {
  Seat seat;
  std::string host;  // Members with the same host fail together.
  enum class Standing : uint8_t {
    kReady,   // Online, and holds the newest committed version.
    kAway,    // Behind, or silent for a short while.
    kFailed,  // Silent for so long that its vote had better go to another member.
  } standing = Standing::kReady;
  std::string zone = {};  // So do members with the same zone. Empty: the host is a zone of its own.
};

struct VoterPolicy {
  size_t max_voters = 5;  // At least 1.
  bool swaps = true;      // False while a member runs a release that knows no swaps.
  // If false, no zone keeps a seat. An orchestrator, for example, replaces workers in any zone.
  bool failed_return = true;
};

// The list of voters after the next change, or nothing if the list is as good as it can be.
//
// The list is to have the greatest odd length that `max_voters` and the living members allow, and
// to be spread over zones, and within them over hosts. Failures alone never shorten it below three
// voters or three zones. A seat that no member has goes at once. A failed voter is swapped for a
// successor that is ready, unless the successor would give its zone or host a majority. The
// controller stays.
//
// Where failed members do not return, any successor will do, and their zones do not count.
//
// Without swaps, failures do not shorten the list. A living voter, and any voter of only three,
// then goes after its successor has come.
//
// REQUIRES: `controller` is a voter.
std::optional<VoterList> NextVoters(const VoterList& voters, const std::vector<Contender>& members,
                                    const Seat& controller, const VoterPolicy& policy);

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_ENGINE_RECORD_VOTER_CHOICE_H_
