// SIGTERM and SIGINT, for all servers and groups of a process.

#ifndef CLUSTERKIT_PROCESS_STOP_SIGNALS_H_
#define CLUSTERKIT_PROCESS_STOP_SIGNALS_H_

#include <array>
#include <functional>
#include <memory>

#include "adapters/os/origin.h"
#include "clusterkit/uv/uv.h"

namespace clusterkit {

// Calls a function on a loop for each of these signals. It listens through libuv, which tells all
// who do so, also the host, except in a forked child of a listener. Loop thread only. After the
// destruction run the loop once more.
class StopSignals {
 public:
  // While one exists, the signals do not end a process in which nobody listens any more. The last
  // one gives the host its former handlers back, as does a fork in the child. For any thread.
  class Claim {
   public:
    Claim();
    Claim(const Claim&) = delete;
    Claim& operator=(const Claim&) = delete;
    ~Claim();

   private:
    const os::Origin origin_;
  };

  StopSignals(uv_loop_t* loop, const std::function<void()>& on_signal);
  StopSignals(const StopSignals&) = delete;
  StopSignals& operator=(const StopSignals&) = delete;
  ~StopSignals();

 private:
  struct Handle;

  const Claim claim_;
  std::array<Handle*, 2> handles_ = {};  // Each deletes itself when libuv is done with it.
  std::unique_ptr<uv::Ticker> looks_;    // Takes their place in a forked child.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_STOP_SIGNALS_H_
