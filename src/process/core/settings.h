// What the options of a server mean for its node and its service.

#ifndef CLUSTERKIT_PROCESS_CORE_SETTINGS_H_
#define CLUSTERKIT_PROCESS_CORE_SETTINGS_H_

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "clusterkit/server/options.h"
#include "clusterkit/service/service.h"

namespace clusterkit {

inline constexpr uint16_t kBusAbove = 10000;

// The bus of the node that clients reach at `client`.
inline Endpoint BusOf(const Endpoint& client) {
  return {client.host, static_cast<uint16_t>(client.port + kBusAbove)};
}

// For Service::Join. The result is not checked, and has no `look_up`.
Service::Seeds SeedsOf(const ServerOptions& options);

inline std::string StatePathOf(const ServerOptions& options) {
  return absl::StrCat(options.directory, "/nodes-", options.port, ".conf");
}

// For Node::Start.
Options NodeOptionsOf(const ServerOptions& options);

// The options of a Group's member: the program's, with those that each group needs.
ServerOptions ForGroup(ServerOptions options);

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_CORE_SETTINGS_H_
