// An Overview as JSON: the output of `clusterkit-ctl status --json`, and `service` in /status.json.

#ifndef CLUSTERKIT_OPS_OVERVIEW_JSON_H_
#define CLUSTERKIT_OPS_OVERVIEW_JSON_H_

#include <string>
#include <string_view>

#include "ops/assessment.h"

namespace clusterkit::ops {

// Both are indented, and their texts are Printable().
std::string OverviewJson(const Overview& overview, const Assessment& assessment);
std::string NoOverviewJson(std::string_view error);

}  // namespace clusterkit::ops

#endif  // CLUSTERKIT_OPS_OVERVIEW_JSON_H_
