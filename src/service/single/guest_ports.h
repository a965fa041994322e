// What a process lends to its guest: a loop, two addresses, and room on its disk.

#ifndef CLUSTERKIT_SRC_SERVICE_SINGLE_GUEST_PORTS_H_
#define CLUSTERKIT_SRC_SERVICE_SINGLE_GUEST_PORTS_H_

#include <cstdint>
#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/node.h"
#include "clusterkit/service/state_machine.h"
#include "clusterkit/transport.h"
#include "clusterkit/types.h"

namespace clusterkit {

// The id under which StateMachines keep the copy of a guest. It is the same for each shard, so a
// process that starts can tell this data from that of a cluster with many shards.
inline ShardId GuestStoreId() {
  ShardId id;
  id.bytes.fill(UINT8_MAX);
  return id;
}

class GuestPorts {
 public:
  // Owns what the pointers lead to.
  struct Wiring {
    virtual ~Wiring() = default;
    Node::Deps node;  // Without an observer.
    Transport* copies = nullptr;
    uint16_t bus_port = 0, copies_port = 0;  // At the host of the process's own bus.
  };

  virtual ~GuestPorts() = default;

  virtual StateMachines& machines() = 0;
  // One at a time.
  virtual absl::StatusOr<std::unique_ptr<Wiring>> Wire() = 0;
  // Whether an earlier guest has left its state.
  virtual bool HasState() = 0;
  // REQUIRES: there is no Wiring. After an error it is called again.
  virtual absl::Status EraseState() = 0;
  // Whether the cluster lists a guest of this process, so that peers dial it even if it does not
  // run.
  virtual void ExpectLinks(bool expected) = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_SINGLE_GUEST_PORTS_H_
