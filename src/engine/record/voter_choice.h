// Which members of a cluster vote on its metadata.

#ifndef CLUSTERKIT_SRC_ENGINE_RECORD_VOTER_CHOICE_H_
#define CLUSTERKIT_SRC_ENGINE_RECORD_VOTER_CHOICE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "model/record_version.h"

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

// The list of voters after the next single change, or nothing if the list is as good as it can be.
//
// The list is to have the greatest odd length that `max_voters` and the members allow, and to be
// spread over zones, and within them over hosts. A seat that no member has goes at once. A failed
// voter goes only when a successor is ready, and not if the successor would give its zone or host a
// majority. A living voter, and any voter of only three, goes after its successor has come. The
// controller stays.
//
// `voters` and the result are ascending. REQUIRES: max_voters >= 1; `controller` is a voter.
std::optional<std::vector<Seat>> NextVoters(const std::vector<Seat>& voters,
                                            const std::vector<Contender>& members,
                                            const Seat& controller, size_t max_voters);

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_ENGINE_RECORD_VOTER_CHOICE_H_
