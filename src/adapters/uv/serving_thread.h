// What a thread knows of the ServerThread for which it works.

#ifndef CLUSTERKIT_ADAPTERS_UV_SERVING_THREAD_H_
#define CLUSTERKIT_ADAPTERS_UV_SERVING_THREAD_H_

#include <optional>

#include "adapters/uv/host_signals.h"

namespace clusterkit {

struct ServingThread {
  // Of the ServerThread that cannot end before this thread's work has. Null: there is none.
  const void* owner = nullptr;
  // Null: the thread has the host's mask already.
  const uv::HostMask* host_mask = nullptr;

  static ServingThread& Current();
};

// Lives while the program's code runs on a server's thread. See uv::HostMask::Scope.
class HostCall {
 public:
  HostCall() : mask_(ServingThread::Current().host_mask) {
    if (mask_ != nullptr) scope_.emplace(*mask_);
    ServingThread::Current().host_mask = nullptr;
  }
  HostCall(const HostCall&) = delete;
  HostCall& operator=(const HostCall&) = delete;
  ~HostCall() { ServingThread::Current().host_mask = mask_; }

 private:
  const uv::HostMask* const mask_;
  std::optional<uv::HostMask::Scope> scope_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_ADAPTERS_UV_SERVING_THREAD_H_
