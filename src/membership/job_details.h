// How JobDetails travel.
//
// On the bus they are pairs of NodeDetails::metadata under reserved keys, so each dialect carries
// them, and they count towards the limits of those pairs.

#ifndef CLUSTERKIT_MEMBERSHIP_JOB_DETAILS_H_
#define CLUSTERKIT_MEMBERSHIP_JOB_DETAILS_H_

#include "clusterkit/cluster_view.h"
#include "clusterkit/options.h"

namespace clusterkit {

NodeDetails ToWire(NodeDetails details, const JobDetails& job);
// A value that is malformed or out of range reads as the default.
JobDetails JobsPart(const NodeDetails& wire);
NodeDetails ProgramsPart(NodeDetails wire);

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_JOB_DETAILS_H_
