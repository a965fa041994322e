// GET over HTTP, bounded in time and size: for tools that read an Endpoint.

#ifndef CLUSTERKIT_ADMIN_HTTP_FETCH_H_
#define CLUSTERKIT_ADMIN_HTTP_FETCH_H_

#include <atomic>
#include <string>

#include "absl/status/statusor.h"

namespace clusterkit::http {

// The body of an answer with status 200 and at most 4 MiB; otherwise Unavailable tells why there is
// none. Blocks, but for some seconds at most, and ends early when `stopping`. Any thread.
// Unimplemented: built without HTTP.
absl::StatusOr<std::string> Fetch(const std::string& host, int port, const std::string& path,
                                  const std::atomic<bool>& stopping);

}  // namespace clusterkit::http

#endif  // CLUSTERKIT_ADMIN_HTTP_FETCH_H_
