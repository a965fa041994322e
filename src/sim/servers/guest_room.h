// What a simulated server lends to its guest.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_GUEST_ROOM_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_GUEST_ROOM_H_

#include <memory>

#include "clusterkit/sim/cluster.h"
#include "service/single/guest_ports.h"
#include "service/single/shared_listener.h"
#include "sim/servers/site.h"

namespace clusterkit::sim {

// The guest's bus shares the host's port for copies, as in a Server. The simulator owns the host's
// bus, so the guest's copies have a port of their own.
class SimulatedRoom final : public GuestPorts {
 public:
  // All references outlive this.
  SimulatedRoom(Cluster& cluster, Name name, Site& site, Transport& copies, uint64_t seed)
      : cluster_(cluster),
        name_(std::move(name)),
        site_(site),
        rng_(seed),
        shared_(copies, SharedListener::Traffic::kCopies) {}

  Transport* copies() { return &shared_; }  // For the host's own service.

  StateMachines& machines() override { return site_.volume; }
  absl::StatusOr<std::unique_ptr<Wiring>> Wire() override;
  bool HasState() override { return site_.guest_state.has_value(); }
  absl::Status EraseState() override {
    site_.guest_state.reset();
    return absl::OkStatus();
  }
  void ExpectLinks(bool expected) override { shared_.ExpectGuest(expected); }

 private:
  Cluster& cluster_;
  const Name name_;
  Site& site_;
  Rng rng_;
  SharedListener shared_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_GUEST_ROOM_H_
