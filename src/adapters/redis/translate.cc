#include "adapters/redis/translate.h"

#include <arpa/inet.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/byte_order.h"
#include "clusterkit/redis/bus_dialect.h"

namespace clusterkit::redis {
namespace {

// For how long a server keeps a node away that it was told to forget.
constexpr absl::Duration kServersBan = absl::Seconds(60);
constexpr size_t kHexIdBytes = 40;
constexpr size_t kForgottenBytes = kHexIdBytes + sizeof(uint64_t);
constexpr size_t kLongestHost = 45;
// In the metadata of a server that tells clients another address.
constexpr char kServerPortKey[] = "redis/server-port";

uint16_t HealthOut(Health health) {
  if (health == Health::kFail) return kFailed;
  return health == Health::kPfail ? kSuspected : 0;
}

Health HealthIn(uint16_t flags) {
  if ((flags & kFailed) != 0) return Health::kFail;
  return (flags & kSuspected) != 0 ? Health::kPfail : Health::kOnline;
}

// Its last byte is a zero, and so are those that fill it up to a multiple of eight.
Extension TextExtension(Extension::Type type, const std::string& text) {
  Extension extension{type, text};
  extension.content.resize((text.size() / 8 + 1) * 8, '\0');
  return extension;
}

std::string TextOf(const Extension& extension) {
  return extension.content.substr(0, extension.content.find('\0'));
}

Extension ForgottenOut(const ForgottenNode& node) {
  Extension extension{Extension::kForgottenNode, node.id.ToHex()};
  const auto seconds = static_cast<uint64_t>(absl::ToInt64Seconds(node.remaining));
  AppendNumber<std::endian::big>(extension.content, seconds, 8);
  return extension;
}

const Extension* Find(const std::vector<Extension>& extensions, Extension::Type type) {
  const auto found = std::find_if(extensions.begin(), extensions.end(),
                                  [type](const Extension& each) { return each.type == type; });
  return found == extensions.end() ? nullptr : &*found;
}

bool HasReplica(const ClusterView& view, const NodeId& primary) {
  return std::ranges::any_of(view.shard_nodes(),
                             [&](const NodeView* node) { return node->primary == primary; });
}

}  // namespace

// What a server says ends up in views, logs and connections, so this goes for both directions.
std::string AddressOrNothing(const std::string& host) {
  in6_addr address;
  const bool literal = inet_pton(AF_INET, host.c_str(), &address) == 1 ||
                       inet_pton(AF_INET6, host.c_str(), &address) == 1;
  const auto of_a_name = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '.' || c == '_';
  };
  const bool name = host.size() <= kLongestHost && std::all_of(host.begin(), host.end(), of_a_name);
  return literal || name ? host : std::string();
}

Endpoint ServerEndpoint(const NodeView& node) {
  const auto told = node.details.metadata.find(kServerPortKey);
  uint32_t port = 0;
  if (told == node.details.metadata.end() || !absl::SimpleAtoi(told->second, &port)) {
    return node.client;
  }
  return {node.bus.host, static_cast<uint16_t>(port)};
}

PacketHeader HeaderOut(const Header& said, const ClusterView& view) {
  PacketHeader out;
  const bool replica = said.role == Role::kReplica;
  out.sender = said.sender;
  out.primary = replica ? said.primary : std::nullopt;
  out.slots = view.slots().SlotsOf(out.primary.value_or(said.sender));
  if (!replica && said.claim) out.slots = *said.claim;
  out.flags = static_cast<uint16_t>((replica ? kReplica : kPrimary) | kMyself);
  if (said.no_failover) out.flags |= kNoFailover;
  if (!replica && !out.slots.Empty() && HasReplica(view, said.sender)) out.flags |= kHasReplicas;
  out.current_epoch = said.current_epoch.value;
  out.config_epoch = said.config_epoch.value;
  // Zero means a replica without data. Of a primary the number must be exact: its replica waits for
  // that one.
  if (said.progress.synced) out.offset = std::max<uint64_t>(said.progress.offset, replica ? 1 : 0);
  out.client_port = said.client.port;
  out.bus_port = said.bus.port;
  out.cluster_down = said.state == ClusterState::kFail;
  out.message_flags = kTakesExtensions;
  if (!replica && said.writes_paused) out.message_flags |= kPaused;
  return out;
}

std::vector<GossipItem> GossipOut(const std::vector<GossipEntry>& entries,
                                  const ClusterView& view) {
  std::vector<GossipItem> items;
  for (const GossipEntry& entry : entries) {
    GossipItem item;
    item.id = entry.id;
    item.ip = AddressOrNothing(entry.bus.host);
    const NodeView* node = view.Find(entry.id);
    item.client_port = node != nullptr ? ServerEndpoint(*node).port : entry.client.port;
    item.bus_port = entry.bus.port;
    item.flags = static_cast<uint16_t>((entry.role == Role::kReplica ? kReplica : kPrimary) |
                                       HealthOut(entry.health));
    // Without times servers go by the answers to their own questions.
    if (!item.ip.empty()) items.push_back(std::move(item));
  }
  return items;
}

std::vector<Extension> ExtensionsOut(const NodeDetails& details,
                                     const std::vector<ForgottenNode>& forgotten, bool all) {
  std::vector<Extension> extensions;
  if (!details.hostname.empty()) {
    extensions.push_back(TextExtension(Extension::kHostname, details.hostname));
  }
  if (!all) return extensions;
  if (!details.name.empty()) {
    extensions.push_back(TextExtension(Extension::kHumanName, details.name));
  }
  for (const ForgottenNode& node : forgotten) extensions.push_back(ForgottenOut(node));
  return extensions;
}

Header HeaderIn(const PacketHeader& said, const ShardId& shard, Epoch history, bool heartbeat) {
  Header header;
  header.facts_version = heartbeat ? 1 : 0;  // Older facts than known ones are passed over.
  header.sender = said.sender;
  header.shard = shard;
  header.role = said.primary ? Role::kReplica : Role::kPrimary;
  header.primary = said.primary;
  header.current_epoch = Epoch{said.current_epoch};
  header.config_epoch = Epoch{said.config_epoch};
  header.claim = said.primary ? SlotSet() : said.slots;
  header.claim_digest = header.claim->Digest();
  header.progress = {history, said.offset, /*synced=*/said.offset != 0};
  const std::string host = AddressOrNothing(said.ip);
  header.bus = {host, said.bus_port};
  header.client = {host, said.client_port};
  header.no_failover = (said.flags & kNoFailover) != 0;
  header.state = said.cluster_down ? ClusterState::kFail : ClusterState::kOk;
  return header;
}

std::vector<GossipEntry> GossipIn(const std::vector<GossipItem>& items) {
  std::vector<GossipEntry> entries;
  for (const GossipItem& item : items) {
    const std::string host = AddressOrNothing(item.ip);
    if ((item.flags & (kInHandshake | kNoAddress)) != 0 || host.empty()) continue;
    GossipEntry entry;
    entry.id = item.id;
    entry.bus = {host, item.bus_port};
    entry.client = {host, item.client_port};
    entry.role = (item.flags & kReplica) != 0 ? Role::kReplica : Role::kPrimary;
    entry.health = HealthIn(item.flags);
    // Its time is that of the sender's clock. So this node goes by the answers to its own
    // questions.
    entry.pong_age = absl::Hours(1);
    entries.push_back(std::move(entry));
  }
  return entries;
}

NodeDetails DetailsIn(const std::vector<Extension>& extensions) {
  NodeDetails details;
  if (const Extension* name = Find(extensions, Extension::kHostname)) {
    details.hostname = TextOf(*name);
  }
  // Servers allow more in names than NodeDetails does. One such name must not cost the other.
  if (!details.Validate().ok()) details.hostname.clear();
  if (const Extension* name = Find(extensions, Extension::kHumanName)) details.name = TextOf(*name);
  if (!details.Validate().ok()) details.name.clear();
  return details;
}

void ClientEndpointIn(const std::vector<Extension>& extensions, bool ipv6, bool tls,
                      Endpoint& client, NodeDetails& details) {
  const Endpoint for_servers = client;
  const Extension* host = Find(extensions, ipv6 ? Extension::kClientIpv6 : Extension::kClientIpv4);
  if (host != nullptr && !AddressOrNothing(TextOf(*host)).empty()) client.host = TextOf(*host);
  const Extension* port =
      Find(extensions, tls ? Extension::kClientTlsPort : Extension::kClientPort);
  if (port != nullptr && port->content.size() >= 2) {
    const auto number =
        static_cast<uint16_t>(NumberOf<std::endian::big>(port->content.substr(0, 2)));
    if (number != 0) client.port = number;
  }
  if (client != for_servers) details.metadata[kServerPortKey] = absl::StrCat(for_servers.port);
}

std::optional<ShardId> ShardIn(const std::vector<Extension>& extensions) {
  const Extension* told = Find(extensions, Extension::kShardId);
  if (told == nullptr) return std::nullopt;
  const absl::StatusOr<ShardId> shard = ShardId::FromHex(told->content);
  return shard.ok() ? std::optional<ShardId>(*shard) : std::nullopt;
}

std::vector<ForgottenNode> ForgottenIn(const std::vector<Extension>& extensions) {
  std::vector<ForgottenNode> forgotten;
  for (const Extension& each : extensions) {
    if (each.type != Extension::kForgottenNode || each.content.size() != kForgottenBytes) continue;
    const absl::StatusOr<NodeId> id = NodeId::FromHex(each.content.substr(0, kHexIdBytes));
    if (!id.ok()) continue;
    const uint64_t seconds = NumberOf<std::endian::big>(each.content.substr(kHexIdBytes));
    const absl::Duration remaining =
        std::min(absl::Seconds(std::min<uint64_t>(seconds, 3600)), kServersBan);
    forgotten.push_back({*id, remaining, kServersBan - remaining});
  }
  return forgotten;
}

}  // namespace clusterkit::redis
