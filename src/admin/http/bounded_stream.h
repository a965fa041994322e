// A connection of cpp-httplib with an end: so many bytes come in at most, within a time of their
// own, and so long it lasts.
// Whoever includes this includes all of cpp-httplib, which is large.

#ifndef CLUSTERKIT_ADMIN_HTTP_BOUNDED_STREAM_H_
#define CLUSTERKIT_ADMIN_HTTP_BOUNDED_STREAM_H_

#include <httplib.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <string>

namespace clusterkit::http {

template <typename Stream>
concept HasWaitReadable = requires(const Stream& stream) { stream.wait_readable(); };

class BoundedStream final : public httplib::Stream {
 public:
  struct Limits {
    size_t request_bytes;
    std::chrono::milliseconds request_time;
    std::chrono::milliseconds time;  // With the answer.
  };
  // Others that wait for this one: while there are any, a request has less time.
  struct Crowd {
    const std::atomic<size_t>* size;  // Null: never any.
    std::chrono::milliseconds request_time;
  };

  // Ends early when `stopping`.
  BoundedStream(socket_t socket, const Limits& limits, const std::atomic<bool>* stopping,
                const Crowd& crowd = {})
      : socket_(socket),
        stopping_(stopping),
        begun_(Clock::now()),
        limits_(limits),
        crowd_(crowd),
        left_(limits.request_bytes) {}

  // Which of these httplib::Stream declares depends on its version, so none says `override`. All
  // are pure there: a version that needs another fails to compile.
  bool wait_readable() const { return left_ > 0 && Wait(POLLIN); }
  bool wait_writable() const { return Wait(POLLOUT); }
  // Since wait_readable() exists, this asks whether bytes are buffered, and none are.
  bool is_readable() const { return !HasWaitReadable<httplib::Stream> && wait_readable(); }
  bool is_writable() const { return wait_writable(); }
  time_t duration() const {
    return std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - begun_).count();
  }
  ssize_t read(char* to, size_t size) {
    if (!wait_readable()) return -1;
    const ssize_t got = recv(socket_, to, std::min(size, left_), 0);
    if (got > 0) left_ -= static_cast<size_t>(got);
    return got;
  }
  ssize_t write(const char* from, size_t size) {
    return wait_writable() ? send(socket_, from, size, MSG_NOSIGNAL | MSG_DONTWAIT) : -1;
  }
  // Nobody asks who it is.
  void get_remote_ip_and_port(std::string& ip, int& port) const { ip.clear(), port = 0; }
  void get_local_ip_and_port(std::string& ip, int& port) const { ip.clear(), port = 0; }
  socket_t socket() const { return socket_; }

 private:
  using Clock = std::chrono::steady_clock;

  static constexpr int kLookUpMs = 50;

  bool IsOver(short events) const {
    const bool crowded = crowd_.size != nullptr && *crowd_.size > 0;
    const auto time = events == POLLOUT ? limits_.time
                      : crowded         ? crowd_.request_time
                                        : limits_.request_time;
    return *stopping_ || Clock::now() - begun_ >= time;
  }
  bool Wait(short events) const {
    pollfd ready{socket_, events, 0};
    while (!IsOver(events)) {
      if (poll(&ready, 1, kLookUpMs) > 0) return true;
    }
    return false;
  }

  const socket_t socket_;
  const std::atomic<bool>* const stopping_;
  const Clock::time_point begun_;
  const Limits limits_;
  const Crowd crowd_;
  size_t left_;
};

}  // namespace clusterkit::http

#endif  // CLUSTERKIT_ADMIN_HTTP_BOUNDED_STREAM_H_
