// What messages of this library and packets of Redis's bus have in common, without any memory.

#ifndef CLUSTERKIT_ADAPTERS_REDIS_TRANSLATE_H_
#define CLUSTERKIT_ADAPTERS_REDIS_TRANSLATE_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "adapters/redis/packet.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/message.h"
#include "clusterkit/types.h"

namespace clusterkit::redis {

// --- To servers ----------------------------------------------------------------------------

// `view`: what this node knows. It has the slots, which most messages do not name. The address
// stays empty.
PacketHeader HeaderOut(const Header& said, const ClusterView& view);
std::vector<GossipItem> GossipOut(const std::vector<GossipEntry>& entries, const ClusterView& view);
// `all`: the server takes every type of extension. Redis 7.0 takes host names only, and warns of
// the others in its log.
std::vector<Extension> ExtensionsOut(const NodeDetails& details,
                                     const std::vector<ForgottenNode>& forgotten, bool all);
// Empty unless it is an address, or a host name that fits into the 45 bytes that the bus has.
std::string AddressOrNothing(const std::string& host);

// --- From servers --------------------------------------------------------------------------

// `history`: that of this node's data. Servers do not name theirs, so all data count as being of
// the same history. Unless the packet is a heartbeat, the core takes the offset of it, and nothing
// of what the sender is: such packets may have waited on another link.
Header HeaderIn(const PacketHeader& said, const ShardId& shard, Epoch history, bool heartbeat);
std::vector<GossipEntry> GossipIn(const std::vector<GossipItem>& items);
NodeDetails DetailsIn(const std::vector<Extension>& extensions);
// Where a Valkey wants clients to reach it, if that is not where servers do: into `client`, and the
// port for servers into `details`. `ipv6` and `tls`: what this node uses, and so its clients.
void ClientEndpointIn(const std::vector<Extension>& extensions, bool ipv6, bool tls,
                      Endpoint& client, NodeDetails& details);
std::optional<ShardId> ShardIn(const std::vector<Extension>& extensions);
std::vector<ForgottenNode> ForgottenIn(const std::vector<Extension>& extensions);

}  // namespace clusterkit::redis

#endif  // CLUSTERKIT_ADAPTERS_REDIS_TRANSLATE_H_
