#ifndef KVSERVER_CLUSTER_OPTIONS_H_
#define KVSERVER_CLUSTER_OPTIONS_H_

#include <vector>

#include "clusterkit/options.h"
#include "clusterkit/types.h"
#include "clusterkit/uv/uv.h"
#include "kvserver/server/config.h"

namespace kv {

// From a node's client port to its bus port, unless it is told otherwise.
inline constexpr int64_t kBusPortOffset = 10000;

// What Redis's directives mean to the library.
clusterkit::Options OptionsFor(const Config& config);

// Where the bus listens, which is not always what is announced. An empty host: at several.
clusterkit::Endpoint BusListenAddress(const Config& config);
// All of them: those that `bind` names.
std::vector<clusterkit::uv::Transport::ListenHost> BusListenHosts(const Config& config);

}  // namespace kv

#endif  // KVSERVER_CLUSTER_OPTIONS_H_
