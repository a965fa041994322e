// Scripts that users have kept may have words of modes that no longer exist. They still run, though
// perhaps without reaching the fault for which they were kept.

#ifndef CLUSTERKIT_SRC_SIM_CAMPAIGN_FORMER_WORDS_H_
#define CLUSTERKIT_SRC_SIM_CAMPAIGN_FORMER_WORDS_H_

#include <string>

#include "clusterkit/sim/campaign.h"

namespace clusterkit::sim {

// Returns a line of `script`, whose earlier lines have been read, in today's words, and adds to its
// notices what has changed. Empty: the line is left out.
std::string InPresentWords(const std::string& line, FaultScript& script);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_CAMPAIGN_FORMER_WORDS_H_
