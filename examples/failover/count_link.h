// Stands for an application's own replication: the primary sends all its data in one UDP datagram.
// Both ends run on one machine, so the bytes of the struct need no encoding.

#ifndef CLUSTERKIT_EXAMPLES_FAILOVER_COUNT_LINK_H_
#define CLUSTERKIT_EXAMPLES_FAILOVER_COUNT_LINK_H_

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <optional>

#include "absl/status/status.h"
#include "clusterkit/describe.h"
#include "clusterkit/types.h"

class CountLink {
 public:
  struct Update {
    clusterkit::NodeId sender;
    clusterkit::Progress progress;
  };

  CountLink() = default;
  CountLink(const CountLink&) = delete;
  CountLink& operator=(const CountLink&) = delete;
  ~CountLink() { close(socket_); }

  absl::Status Bind(const clusterkit::Endpoint& here) const {
    const sockaddr_in address = Loopback(here);
    if (bind(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0) return {};
    const int error = errno;
    return absl::ErrnoToStatus(error, clusterkit::Describe(here));
  }

  // A lost update does no harm, because the next one replaces it.
  void Send(const clusterkit::Endpoint& to, const Update& update) const {
    const sockaddr_in address = Loopback(to);
    sendto(socket_, &update, sizeof(update), 0, reinterpret_cast<const sockaddr*>(&address),
           sizeof(address));
  }

  // Empty if no update is waiting.
  std::optional<Update> Receive() const {
    Update update;
    const ssize_t size = recv(socket_, &update, sizeof(update), MSG_TRUNC);
    if (size != static_cast<ssize_t>(sizeof(update))) return std::nullopt;
    return update;
  }

 private:
  static sockaddr_in Loopback(const clusterkit::Endpoint& endpoint) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(endpoint.port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return address;
  }

  const int socket_ = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
};

#endif  // CLUSTERKIT_EXAMPLES_FAILOVER_COUNT_LINK_H_
