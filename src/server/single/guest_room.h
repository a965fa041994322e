// GuestRoom gives the guest of a Server its loop, its state file, and a share of the two listeners.

#ifndef CLUSTERKIT_SERVER_SINGLE_GUEST_ROOM_H_
#define CLUSTERKIT_SERVER_SINGLE_GUEST_ROOM_H_

#include <memory>
#include <string>

#include "clusterkit/server/server.h"
#include "clusterkit/uv/uv.h"
#include "service/single/guest_ports.h"
#include "service/single/shared_listener.h"

namespace clusterkit {

class GuestRoom final : public GuestPorts {
 public:
  // All arguments outlive this. Without `machines` there is never a guest.
  GuestRoom(uv_loop_t* loop, const ServerOptions& options, uv::Transport& bus,
            uv::Transport& copies, StateMachines* machines);

  // For the Server's own node and service.
  Transport* bus() { return &bus_; }
  Transport* copies() { return &copies_; }
  GuestPorts* ports() { return machines_ != nullptr ? this : nullptr; }

  StateMachines& machines() override { return *machines_; }
  absl::StatusOr<std::unique_ptr<Wiring>> Wire() override;
  bool HasState() override;
  absl::Status EraseState() override;
  void ExpectLinks(bool expected) override;

 private:
  uv_loop_t* const loop_;
  const std::string path_;
  const uv::Transport &bus_socket_, &copies_socket_;
  SharedListener bus_, copies_;
  StateMachines* const machines_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVER_SINGLE_GUEST_ROOM_H_
