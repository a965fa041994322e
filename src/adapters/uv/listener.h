// A listening socket.

#ifndef CLUSTERKIT_ADAPTERS_UV_LISTENER_H_
#define CLUSTERKIT_ADAPTERS_UV_LISTENER_H_

#include <uv.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "adapters/uv/address.h"
#include "clusterkit/types.h"

namespace clusterkit::uv {

// Close() it before the last reference goes.
class Listener : public std::enable_shared_from_this<Listener> {
 public:
  // Gets an accepted socket, which is the receiver's to close and delete.
  using OnConnection = std::function<void(uv_tcp_t*)>;

  // `one_family`: an IPv6 socket takes no IPv4 connections.
  Listener(uv_loop_t* loop, OnConnection on_connection, bool one_family = false);

  // An empty host means all addresses, of IPv6 and IPv4 where the system can. Unavailable, or
  // InvalidArgument for a host that is none.
  absl::Status Listen(const Endpoint& endpoint);
  uint16_t port() const { return port_; }
  // Listen() failed because the machine has no such address, or not its family.
  bool lacks_address() const { return lacks_address_; }
  // No connection is handed out afterwards.
  void Close();

 private:
  std::vector<Address> Candidates(const Endpoint& endpoint, int& error) const;
  int ListenOn(const Address& address);
  void OnReadable(int status);
  void Take();
  void Pause();
  void Reopen();
  void After(uint64_t ms, uv_timer_cb then);
  void StopTimer();

  uv_loop_t* const loop_;
  OnConnection on_connection_;
  const bool one_family_;
  bool lacks_address_ = false;
  uv_tcp_t* socket_ = nullptr;
  std::optional<Address> address_;  // With the port that the system chose.
  uint16_t port_ = 0;
  uint64_t offered_ = 0;         // Connections, since the beginning.
  uv_timer_t* timer_ = nullptr;  // Runs while nothing is accepted for a moment.
};

}  // namespace clusterkit::uv

#endif  // CLUSTERKIT_ADAPTERS_UV_LISTENER_H_
