// What the options of a server mean for its node and its service.

#ifndef CLUSTERKIT_SRC_SERVER_CORE_SETTINGS_H_
#define CLUSTERKIT_SRC_SERVER_CORE_SETTINGS_H_

#include <cstdint>

#include "clusterkit/server/server.h"

namespace clusterkit {

inline constexpr uint16_t kBusAbove = 10000;

// The bus of the node that clients reach at `client`.
inline Endpoint BusOf(const Endpoint& client) {
  return {client.host, static_cast<uint16_t>(client.port + kBusAbove)};
}

// For Service::Join. The result is not checked, and has no `look_up`.
Service::Seeds SeedsOf(const ServerOptions& options);

// For Node::Start.
Options NodeOptionsOf(const ServerOptions& options);

// The options of a Group's member: the program's, with those that each group needs.
ServerOptions ForGroup(ServerOptions options);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVER_CORE_SETTINGS_H_
