// Has SIGTERM and SIGINT stop a ServerThread, whose own thread blocks them.

#ifndef CLUSTERKIT_SRC_SERVER_STOP_ON_SIGNAL_H_
#define CLUSTERKIT_SRC_SERVER_STOP_ON_SIGNAL_H_

#include <cstddef>

#include "clusterkit/server/server_thread.h"

namespace clusterkit {

// The first object installs the handlers, and the last one restores the former ones. Beyond kMost
// objects at a time, further ones have no effect. Thread-safe.
class StopOnSignal {
 public:
  static constexpr size_t kMost = 256;

  explicit StopOnSignal(ServerThread& server);  // `server` outlives this.
  StopOnSignal(const StopOnSignal&) = delete;
  StopOnSignal& operator=(const StopOnSignal&) = delete;
  ~StopOnSignal();

 private:
  ServerThread* const server_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVER_STOP_ON_SIGNAL_H_
