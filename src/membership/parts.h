// Parts gives the constructor of each part of a node access to the other parts.

#ifndef CLUSTERKIT_MEMBERSHIP_PARTS_H_
#define CLUSTERKIT_MEMBERSHIP_PARTS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "clusterkit/cluster_view.h"
#include "clusterkit/options.h"
#include "clusterkit/random.h"
#include "clusterkit/record.h"
#include "clusterkit/state_store.h"
#include "clusterkit/time.h"

namespace clusterkit {

class Addresses;
class Connections;
class Protocol;
class EffectRunner;
class FailureDetector;
class GossipEngine;
class HealthMonitor;
class Heartbeats;
class Job;
class Serving;
class Telemetry;
class Membership;
class Outbox;
class OwnDeparture;
class OwnRole;
class Peers;
class Topology;
struct Ready;
namespace metadata {
class Arbitration;
class SeedDialer;
}  // namespace metadata

// Process holds the state that lasts for one run of a node.
struct Process {
  Options options;
  Rng rng;
  uint64_t incarnation;                // Never zero, which means "not heard yet".
  Instant now;                         // Of the present input.
  bool gone = false;                   // The node has stopped, has left, or has ended as a twin.
  std::optional<uint64_t> store = {};  // StateStore::Identity(). Empty: the node keeps no metadata.
  uint64_t messages = 0;               // How many control messages this process has made.
  JobDetails job_details = {};         // Of this node.
  Instant began = now;
  bool began_empty = false;  // The process has found no stored state.
  bool resets = false;       // See NodeCore::PromiseResets.
  uint64_t token_floor = options.token_floor.value_or(0);

  // For tokens. See Options::token_floor.
  uint64_t Clock() const {
    return token_floor + static_cast<uint64_t>(absl::ToInt64Microseconds(now - began));
  }
};

// Most parts keep only the references that they use, so their headers show what they can change.
// NodeCore::Impl owns them all.
struct Parts {
  Process& process;
  Serving& serving;
  OwnDeparture& departure;
  Ready& ready;
  Topology& topology;
  Telemetry& telemetry;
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
  metadata::SeedDialer& seeds;
  metadata::Arbitration& arbitration;
  const std::unique_ptr<Job>& job;
  const std::unique_ptr<Protocol>& protocol;
  // Makes the protocol with which the node goes on after a reset.
  std::function<std::unique_ptr<Protocol>(std::optional<VoteLedgerState>)> protocol_after_reset;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_PARTS_H_
