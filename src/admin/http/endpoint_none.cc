// In place of endpoint.cc and fetch.cc where their libraries are not wanted or not installed.

#include "admin/http/fetch.h"
#include "clusterkit/http/endpoint.h"

namespace clusterkit::http {
namespace {

constexpr char kWithoutHttp[] =
    "clusterkit was built without HTTP: install cpp-httplib and nlohmann-json, and build it anew";

}  // namespace

absl::StatusOr<std::unique_ptr<Endpoint>> Endpoint::Start(const std::string&, int,
                                                          const std::string&, const Site&) {
  return absl::UnimplementedError(kWithoutHttp);
}

absl::StatusOr<std::string> Fetch(const std::string&, int, const std::string&,
                                  const std::atomic<bool>&) {
  return absl::UnimplementedError(kWithoutHttp);
}

}  // namespace clusterkit::http
