// The socket and the threads of the HTTP endpoint.

#ifndef CLUSTERKIT_ADMIN_HTTP_ACCEPTOR_H_
#define CLUSTERKIT_ADMIN_HTTP_ACCEPTOR_H_

#include <array>
#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "adapters/os/thread.h"

namespace clusterkit::http {

// cpp-httplib could do this, but its queue has no bound, it throws if it gets no thread, and the
// programs that the host starts would inherit its connections.
class Acceptor {
 public:
  // Serves one connection, which it leaves open, and ends soon if `stopping`. `waiting` counts the
  // connections that have no thread yet.
  using Serve = std::function<void(int socket, const std::atomic<bool>& stopping,
                                   const std::atomic<size_t>& waiting)>;

  Acceptor() = default;
  Acceptor(const Acceptor&) = delete;
  Acceptor& operator=(const Acceptor&) = delete;
  ~Acceptor();  // Waits for the connections that have a thread, and closes the others.

  // Once. The errors of Endpoint::Start.
  absl::Status Start(const std::string& address, int port, Serve serve);

 private:
  absl::Status Listen(const std::string& address, int port);
  void Accept();
  void Work();

  Serve serve_;
  int listener_ = -1;
  std::mutex mutex_;  // Guards changes of the next three.
  std::deque<int> queue_;
  std::atomic<size_t> waiting_ = 0;  // The size of the queue.
  std::atomic<bool> stopping_ = false;
  std::condition_variable changed_;
  os::Thread accepting_;
  std::array<os::Thread, 2> workers_;
};

}  // namespace clusterkit::http

#endif  // CLUSTERKIT_ADMIN_HTTP_ACCEPTOR_H_
