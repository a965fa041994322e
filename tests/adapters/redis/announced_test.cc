// Names and addresses that servers announce.

#include <string>
#include <variant>
#include <vector>

#include "adapters/redis/packet.h"
#include "adapters/redis/recorded.h"
#include "adapters/redis/translate.h"
#include "clusterkit/redis/bus_dialect.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit::redis {
namespace {

TEST_CASE("a host name in the place of an address travels both ways") {
  PacketHeader said;
  said.ip = "redis-0.redis_svc";
  CHECK(HeaderIn(said, {}, {}, /*heartbeat=*/true).client.host == said.ip);

  GossipItem item;
  item.id = TestNode(9);
  item.ip = said.ip;
  const std::vector<GossipItem> again = GossipOut(GossipIn({item}), *ViewBuilder(3).As(1));
  REQUIRE(again.size() == 1);
  CHECK(again[0].ip == said.ip);

  item.ip = "two words\n";
  CHECK(GossipIn({item}).empty());
}

TEST_CASE("a node name that is not allowed here does not cost the host name") {
  const NodeDetails details =
      DetailsIn({{Extension::kHostname, "h.example"}, {Extension::kHumanName, "m\u00fcnchen"}});
  CHECK(details.hostname == "h.example");
  CHECK(details.Validate().ok());
}

TEST_CASE("clients go where a Valkey wants them, and replicas to its own port") {
  // Of Valkey 9.1 at port 7000, with all four of cluster-announce-client-*.
  const absl::StatusOr<Packet> pong = ReadPacket(Recorded("pong_client_address"));
  REQUIRE(pong.ok());
  const std::vector<Extension>& extensions = std::get<Gossip>(pong->body).extensions;
  NodeView node;
  node.bus = {"10.0.0.2", pong->header.bus_port};
  node.client = {"10.0.0.2", pong->header.client_port};
  SECTION("over IPv4") {
    ClientEndpointIn(extensions, /*ipv6=*/false, /*tls=*/false, node.client, node.details);
    CHECK(node.client == Endpoint{"127.0.0.9", 7500});
  }
  SECTION("over IPv6 and TLS") {
    ClientEndpointIn(extensions, /*ipv6=*/true, /*tls=*/true, node.client, node.details);
    CHECK(node.client == Endpoint{"::9", 7600});
  }
  CHECK(node.details.Validate().ok());
  CHECK(ServerEndpoint(node) == Endpoint{"10.0.0.2", 7000});
}

}  // namespace
}  // namespace clusterkit::redis
