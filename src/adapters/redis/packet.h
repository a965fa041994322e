// Packets of Redis's cluster bus, as values and as bytes.
//
// All numbers are big-endian. Versions 7.0 of Redis to 8.0 of Valkey send the same header, and
// differ in the extensions behind it.

#ifndef CLUSTERKIT_ADAPTERS_REDIS_PACKET_H_
#define CLUSTERKIT_ADAPTERS_REDIS_PACKET_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"

namespace clusterkit::redis {

enum class PacketType : uint16_t {
  kPing,
  kPong,
  kMeet,
  kFail,
  kPublish,
  kAuthRequest,
  kAuthAck,
  kUpdate,
  kMfStart,  // A replica asks its primary to pause its writes.
  kModule,
  kPublishShard,
};

// What a server says of a node, in headers and in gossip.
enum NodeFlag : uint16_t {
  kPrimary = 1 << 0,
  kReplica = 1 << 1,
  kSuspected = 1 << 2,  // PFAIL
  kFailed = 1 << 3,     // FAIL
  kMyself = 1 << 4,     // The sender. Never in gossip: a server would save it, and not start again.
  kInHandshake = 1 << 5,
  kNoAddress = 1 << 6,
  kHasReplicas = 1 << 8,  // A primary that replicas of others may move to.
  kNoFailover = 1 << 9,
};

enum MessageFlag : uint8_t {
  kPaused = 1 << 0,    // The primary holds back writes, for a manual failover.
  kForceAck = 1 << 1,  // AUTH_REQUEST: vote although the primary is well.
  // Set by versions that take extensions, also if there are none.
  kTakesExtensions = 1 << 2,
};

struct PacketHeader {
  NodeId sender;
  uint16_t flags = kPrimary | kMyself;
  std::optional<NodeId> primary;
  uint64_t current_epoch = 0, config_epoch = 0;  // A replica sends the latter of its primary,
  SlotSet slots;                                 // and so it does the slots.
  uint64_t offset = 0;                           // Of the replication stream; zero: none.
  std::string ip;                                // Empty: the receiver takes it from the socket.
  uint16_t client_port = 0, bus_port = 0, other_client_port = 0;
  bool cluster_down = false;
  uint8_t message_flags = 0;
};

struct GossipItem {
  NodeId id;
  uint32_t ping_sent = 0, pong_received = 0;  // Seconds since 1970.
  std::string ip;
  uint16_t client_port = 0, bus_port = 0, other_client_port = 0;
  uint16_t flags = 0;
};

struct Extension {
  enum Type : uint16_t {
    kHostname = 0,
    kHumanName = 1,
    kForgottenNode = 2,
    kShardId = 3,
    // Valkey's cluster-announce-client-*.
    kClientIpv4 = 4,
    kClientIpv6 = 5,
    kClientPort = 6,
    kClientTlsPort = 7,
  };
  uint16_t type = kHostname;
  std::string content;  // With its padding.
};

// --- What follows the header ---------------------------------------------------------------

struct Gossip {  // PING, PONG, MEET
  std::vector<GossipItem> items;
  std::vector<Extension> extensions;
};
struct FailedNode {  // FAIL
  NodeId id;
};
struct OwnerUpdate {  // UPDATE: who has slots that the receiver claims.
  uint64_t config_epoch = 0;
  NodeId owner;
  SlotSet slots;
};
struct Published {  // PUBLISH, PUBLISHSHARD
  std::string channel, message;
};

struct Packet {
  PacketType type = PacketType::kPing;
  PacketHeader header;
  std::variant<std::monostate, Gossip, FailedNode, OwnerUpdate, Published> body;
};

// The length of the packet that begins here; empty if more bytes are needed to tell.
// InvalidArgument: these are not bytes of Redis's bus.
absl::StatusOr<std::optional<size_t>> PacketLength(std::string_view bytes);

// One whole packet. Unimplemented: another version, or of a type that means nothing to this
// library; to be passed over. InvalidArgument: damaged.
absl::StatusOr<Packet> ReadPacket(std::string_view bytes);
// The body has to be of the type.
std::string WritePacket(const Packet& packet);

}  // namespace clusterkit::redis

#endif  // CLUSTERKIT_ADAPTERS_REDIS_PACKET_H_
