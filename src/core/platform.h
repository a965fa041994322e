// Platform gives the constructor of each part of a node access to the other parts.

#ifndef CLUSTERKIT_CORE_PLATFORM_H_
#define CLUSTERKIT_CORE_PLATFORM_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "clusterkit/options.h"
#include "clusterkit/random.h"
#include "clusterkit/record.h"
#include "clusterkit/time.h"

namespace clusterkit {

class Addresses;
class Connections;
class Decider;
class EffectRunner;
class FailureDetector;
class GossipEngine;
class HealthMonitor;
class Heartbeats;
class Journal;
class Membership;
class Outbox;
class OwnRole;
class Peers;
class SlotTransfers;
class Topology;
struct OwnShard;
struct Ready;
namespace record {
class Arbitration;
class SeedDialer;
}  // namespace record

// Process holds the state that lasts for one run of a node.
struct Process {
  Options options;
  Rng rng;
  uint64_t incarnation;                // Never zero, which means "not heard yet".
  Instant now;                         // Of the present input.
  bool gone = false;                   // The node has stopped, has left, or has ended as a twin.
  std::optional<uint64_t> store = {};  // StateStore::Identity(). Empty: the node keeps no metadata.
  uint64_t notes = 0;                  // How many notes about the metadata this process has made.
  std::shared_ptr<const record::HostReport> host = nullptr;    // See Node::ReportHosting.
  std::shared_ptr<const record::OwnerReport> owner = nullptr;  // Of a member of a group.
  Instant began = now;
  bool began_empty = false;  // The process has found no stored state.
  bool resets = false;       // See NodeCore::PromiseResets.
  uint64_t token_floor = options.token_floor.value_or(0);

  // For tokens. See Options::token_floor.
  uint64_t Clock() const {
    return token_floor + static_cast<uint64_t>(absl::ToInt64Microseconds(now - began));
  }
};

// A part keeps only the references that it uses, so its header shows what the part can change.
// NodeCore::Impl owns them all.
struct Platform {
  Process& process;
  OwnShard& shard;
  Ready& ready;
  Topology& topology;
  Journal& journal;
  FailureDetector& detector;
  GossipEngine& gossip;
  Membership& membership;
  Connections& connections;
  Outbox& outbox;
  Heartbeats& heartbeats;
  EffectRunner& effects;
  Addresses& addresses;
  HealthMonitor& health;
  Peers& peers;
  OwnRole& role;
  SlotTransfers& moves;
  record::SeedDialer& seeds;
  record::Arbitration& arbitration;
  const std::unique_ptr<Decider>& decider;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CORE_PLATFORM_H_
