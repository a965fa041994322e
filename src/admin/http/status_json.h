// /status.json and /events. Text that is no UTF-8 is made so.

#ifndef CLUSTERKIT_ADMIN_HTTP_STATUS_JSON_H_
#define CLUSTERKIT_ADMIN_HTTP_STATUS_JSON_H_

#include <string>
#include <vector>

#include "clusterkit/http/endpoint.h"

namespace clusterkit::http {

std::string StatusJson(const Report& report, EventRing::Range events);
std::string EventsJson(const std::string& run_id, EventRing::Range range,
                       const std::vector<EventRing::Entry>& events);

}  // namespace clusterkit::http

#endif  // CLUSTERKIT_ADMIN_HTTP_STATUS_JSON_H_
