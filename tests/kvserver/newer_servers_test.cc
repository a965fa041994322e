// What Redis 7.2 to 8.8 and Valkey 9.1 write. The files in recorded/ and the commands below are
// theirs; each server was in cluster mode and held the same keys.

#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/match.h"
#include "fixture.h"
#include "kvserver/data/rdb_decoder.h"
#include "kvserver/replication/newer_commands.h"
#include "support/catch.h"

namespace kv {
namespace {

absl::Status LoadRecorded(const std::string& name, FakeServer& server) {
  const std::string path = std::string(KVSERVER_RECORDED) + "/" + name + ".rdb";
  return LoadRdbFile(path, server.keyspace, [](size_t, size_t) {}).status();
}

bool Replicated(FakeServer& server, std::string_view command) {
  const std::vector<std::string> words = Words(command);
  const std::vector<std::string_view> args(words.begin(), words.end());
  return ApplyInKnownCommands(args, &server.keyspace, [&server](Args known) {
    return server.executor.ApplyFromPrimary(server.client, known);
  });
}

TEST_CASE("snapshots of newer servers are loaded") {
  const std::string name = GENERATE("redis-7.2", "redis-8.8", "valkey-9.1");
  CAPTURE(name);
  FakeServer server;
  REQUIRE(LoadRecorded(name, server) == absl::OkStatus());
  using Texts = std::vector<std::string>;
  CHECK(server.keyspace.size() == 7);
  CHECK(Bulks(server.Run("MGET s e")) == Texts{"hello", "v"});
  CHECK(server.Run("PEXPIRETIME e") == ":4102444800000\r\n");
  CHECK(Bulks(server.Run("LRANGE l 0 -1")) == Texts{"a", "b", "3"});
  CHECK(Bulks(server.Run("SORT i")) == Texts{"1", "2"});
  CHECK(Bulks(server.Run("SORT t ALPHA")) == Texts{"a", "b"});
  CHECK(Bulks(server.Run("HGETALL h")) == Texts{"f", "v"});
  CHECK(Bulks(server.Run("ZRANGE z 0 -1 WITHSCORES")) == Texts{"m", "1.5"});
}

TEST_CASE("what a newer snapshot has and kvserver lacks is named") {
  FakeServer server;
  const absl::Status status =
      LoadRecorded(GENERATE("redis-8.8-field-expiry", "valkey-9.1-field-expiry"), server);
  CHECK(absl::IsUnimplemented(status));
  CHECK(absl::StrContains(status.message(), "\"x\" holds a hash with fields that expire"));
}

TEST_CASE("newer commands on strings have their effect on a replica") {
  FakeServer server;
  CHECK(Replicated(server, "SET a 4 PXAT 5000000"));
  CHECK(Replicated(server, "set a 5 ifeq 4 keepttl"));
  CHECK(Replicated(server, "msetex 2 b 1 c nx PXAT 6000000"));
  CHECK(Replicated(server, "msetex 1 b 2 xx keepttl"));
  CHECK(Bulks(server.Run("MGET a b c")) == std::vector<std::string>{"5", "2", "nx"});
  CHECK(server.Run("PEXPIRETIME a") == ":5000000\r\n");
  CHECK(server.Run("PEXPIRETIME b") == ":6000000\r\n");
  CHECK(Replicated(server, "delex c"));
  CHECK(server.Run("EXISTS c") == ":0\r\n");
}

TEST_CASE("newer commands on hashes have their effect on a replica") {
  FakeServer server;
  CHECK(Replicated(server, "hsetex h fnx fields 2 a 1 b 2"));
  CHECK(Replicated(server, "HSETEX h KEEPTTL FIELDS 1 b 3.5"));  // For HINCRBYFLOAT.
  CHECK(Replicated(server, "hgetdel h fields 1 a"));
  CHECK(Bulks(server.Run("HGETALL h")) == std::vector<std::string>{"b", "3.5"});
}

TEST_CASE("a replica passes over the steps of a migration, and drops the slots that it ends in") {
  FakeServer server(/*slot_index=*/true);
  for (const char* key : {"b", "{b}2", "a", "c"}) server.RunWords({"SET", key, "1"});
  CHECK(Replicated(server, "CLUSTER SETSLOT 3300 MIGRATING " + std::string(40, 'a')));
  CHECK(Replicated(server, "CLUSTER SYNCSLOTS CONF ASM-TASK task"));
  CHECK(server.keyspace.size() == 4);
  CHECK(Replicated(server, "cluster flushslot 3300"));
  CHECK(server.keyspace.size() == 2);
  CHECK(Replicated(server, "TRIMSLOTS RANGES 2 0 10 15000 16383"));
  CHECK(Bulks(server.Run("KEYS *")) == std::vector<std::string>{"c"});
}

TEST_CASE("a replicated command that kvserver cannot follow fails, and changes nothing") {
  FakeServer server(/*slot_index=*/true);
  for (const char* command : {"HSETEX h PXAT 6000000 FIELDS 1 a 1", "HSETEX h", "HSETEX h FIELDS 1",
                              "MSETEX 2 a 1", "MSETEX -1 a 1", "TRIMSLOTS RANGES 1 0 16384",
                              "TRIMSLOTS RANGES 1 5", "CLUSTER FLUSHSLOT"}) {
    CAPTURE(command);
    CHECK_FALSE(Replicated(server, command));
  }
  CHECK(server.keyspace.size() == 0);
}

}  // namespace
}  // namespace kv
