// Sockets for the benchmarks that use none of the library's networking.

#ifndef CLUSTERKIT_BENCH_PLAIN_SOCKET_H_
#define CLUSTERKIT_BENCH_PLAIN_SOCKET_H_

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <thread>

namespace clusterkit::bench {

[[noreturn]] inline void GiveUp(const std::string& why) {
  std::cerr << why << "\n";
  std::_Exit(1);
}

inline sockaddr_in AddressOf(const std::string& host, uint16_t port) {
  sockaddr_in address{AF_INET, htons(port), {}, {}};
  if (inet_pton(AF_INET, host.c_str(), &address.sin_addr) != 1)
    GiveUp(host + " is no IPv4 address");
  return address;
}

// A TCP connection with a buffer for each direction. It stays open until the peer closes it.
struct PlainSocket {
  explicit PlainSocket(int connected) : fd(connected) {
    constexpr int kOn = 1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &kOn, sizeof kOn);
  }
  // Tries for half a minute.
  static PlainSocket Dial(const std::string& host, uint16_t port) {
    const sockaddr_in address = AddressOf(host, port);
    for (int tries = 0; tries < 300; ++tries) {
      const int dialled = socket(AF_INET, SOCK_STREAM, 0);
      if (connect(dialled, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0)
        return PlainSocket(dialled);
      close(dialled);
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
    GiveUp("nobody listens at " + host);
  }

  // Sends as much of `out` as fits, and returns what to wait for.
  pollfd Flush() {
    if (!out.empty()) {
      const ssize_t sent = send(fd, out.data(), out.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
      if (sent > 0) out.erase(0, sent);
    }
    return {fd, static_cast<int16_t>(out.empty() ? POLLIN : POLLIN | POLLOUT), 0};
  }
  // Adds to `in`. Returns false if the connection has ended.
  bool Receive() {
    static std::array<char, 1 << 18> buffer;
    const ssize_t got = recv(fd, buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (got > 0) in.append(buffer.data(), got);
    if (got > 0 || (got < 0 && errno == EAGAIN)) return true;
    close(fd);
    fd = -1;
    return false;
  }

  int fd;
  std::string in, out;
};

}  // namespace clusterkit::bench

#endif  // CLUSTERKIT_BENCH_PLAIN_SOCKET_H_
