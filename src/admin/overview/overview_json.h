// An Overview as JSON: the output of `clusterkit-ctl status --json`, and `service` in /status.json.

#ifndef CLUSTERKIT_ADMIN_OVERVIEW_OVERVIEW_JSON_H_
#define CLUSTERKIT_ADMIN_OVERVIEW_OVERVIEW_JSON_H_

#include <string>
#include <string_view>

#include "admin/overview/assessment.h"
#include "admin/overview/slot_owner.h"

namespace clusterkit::admin {

// All are indented, and their texts are Printable().
std::string OverviewJson(const Overview& overview, const Assessment& assessment);
std::string NoOverviewJson(std::string_view error);
std::string OwnerJson(const SlotOwner& owner);
// But the value is exact: `value` is null unless it is UTF-8, and `value_base64` has any bytes.
std::string ConfigJson(const v1::GroupConfig& config);

}  // namespace clusterkit::admin

#endif  // CLUSTERKIT_ADMIN_OVERVIEW_OVERVIEW_JSON_H_
