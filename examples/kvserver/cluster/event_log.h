#ifndef KVSERVER_CLUSTER_EVENT_LOG_H_
#define KVSERVER_CLUSTER_EVENT_LOG_H_

#include <string>

#include "clusterkit/cluster_view.h"
#include "clusterkit/event.h"
#include "kvserver/server/config.h"

namespace kv {

struct LogLine {
  LogLevel level = LogLevel::kNotice;
  std::string text;
};

// The line that tells an event of the cluster, with full node ids and what operators call the
// nodes. Where Redis logs the same fact, its words are used, because operators' scripts wait for
// them. `view` is that of the node whose log it is.
LogLine LineFor(const clusterkit::Event& event, const clusterkit::ClusterView& view);

// Whether the event is one of those that a tool causes for each slot that it moves. Their lines
// are verbose, because they would drown the log, and the tool waits while they are written.
bool IsStepOfOneSlot(const clusterkit::Event& event);

}  // namespace kv

#endif  // KVSERVER_CLUSTER_EVENT_LOG_H_
