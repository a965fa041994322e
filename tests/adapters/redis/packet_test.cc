// Packets recorded from redis-server 7.0, byte for byte.

#include "adapters/redis/packet.h"

#include <filesystem>
#include <fstream>
#include <string>
#include <variant>

#include "adapters/redis/recorded.h"
#include "support/catch.h"

namespace clusterkit::redis {
namespace {

TEST_CASE("every recorded packet is read, and written again as it was") {
  size_t count = 0;
  for (const auto& file : std::filesystem::directory_iterator(REDIS_FRAMES)) {
    const std::string bytes = Recorded(file.path().stem());
    INFO(file.path());
    CHECK(PacketLength(bytes).value() == bytes.size());
    if (file.path().stem() == "module") continue;  // Says nothing to this library.
    const auto packet = ReadPacket(bytes);
    REQUIRE(packet.ok());
    CHECK((WritePacket(*packet) == bytes));
    ++count;
  }
  CHECK(count == 29);
}

TEST_CASE("a heartbeat tells who its sender is, and what it thinks of others") {
  const Packet ping = ReadPacket(Recorded("ping_gossip")).value();
  CHECK(ping.type == PacketType::kPing);
  CHECK(ping.header.sender.ToHex() == "8569e551d9c81516b519283b545b489e3ad8aae9");
  CHECK(ping.header.current_epoch == 1);
  CHECK_FALSE(ping.header.primary);
  CHECK(ping.header.bus_port == 27103);
  CHECK(ping.header.cluster_down);
  const auto& gossip = std::get<Gossip>(ping.body);
  REQUIRE(gossip.items.size() == 2);
  CHECK(gossip.items[0].id.ToHex() == "79551789ac499542204fcde93b52a173687b2729");
  CHECK(gossip.items[0].flags == (kPrimary | kNoFailover));
  CHECK(gossip.items[1].client_port == 27001);
  REQUIRE(gossip.extensions.size() == 1);
  CHECK(gossip.extensions[0].type == Extension::kHostname);
  CHECK(gossip.extensions[0].content.starts_with("node-c.example"));
}

TEST_CASE("no damage to a packet does harm") {
  const std::string name = GENERATE("ping_gossip", "update", "publish", "fail", "auth_request");
  const std::string bytes = Recorded(name);
  for (size_t size = 0; size < bytes.size(); size += size < 2200 ? 97 : 1) {
    CHECK_FALSE(ReadPacket(bytes.substr(0, size)).ok());
  }
  for (size_t at = 0; at < bytes.size(); at += (at > 140 && at < 2100) || at > 2500 ? 97 : 1) {
    for (const char damage : {'\x00', '\x7f', '\xff'}) {
      std::string damaged = bytes;
      damaged[at] = damage;
      const auto read = ReadPacket(damaged);  // Whatever it says.
      if (read.ok()) CHECK(WritePacket(*read).size() == bytes.size());
    }
  }
  CHECK_FALSE(ReadPacket(bytes + '\0').ok());
}

TEST_CASE("bytes of another protocol are told at once, and a length as soon as it is there") {
  CHECK_FALSE(PacketLength("GET").ok());
  CHECK_FALSE(PacketLength("RCm!").ok());
  CHECK_FALSE(PacketLength("RCmb").value());
  CHECK(PacketLength(std::string("RCmb\0\0\x08\xd0", 8)).value() == 2256);
  CHECK_FALSE(PacketLength(std::string("RCmb\0\0\x08\xcf", 8)).ok());
}

}  // namespace
}  // namespace clusterkit::redis
