// How a Server reads its command line and its seeds.

#include <uv.h>

#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/server/group.h"
#include "clusterkit/server/server.h"
#include "clusterkit/uv/uv.h"
#include "node/runtime/seed_joining.h"
#include "process/core/settings.h"
#include "process/seeds.h"
#include "service/shards/zone_rules.h"
#include "service/text_machine.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace clusterkit {
namespace {

absl::StatusOr<ServerOptions> FromWords(std::vector<const char*> words) {
  const auto names_seeds = [](std::string_view word) { return word.starts_with("--seeds"); };
  if (std::ranges::none_of(words, names_seeds))
    words.insert(words.begin() + (words.empty() ? 0 : 1), "--seeds=7001");
  words.insert(words.begin(), "program");
  return ServerOptions::FromCommandLine(static_cast<int>(words.size()), words.data());
}

TEST_CASE("A command line names the node, the seeds and options") {
  const auto options =
      FromWords({"10.0.0.1:7001", "--seeds=[::1]:7002,7003", "--copies=3", "--open-bus",
                 "--directory=/d", "--listen=0.0.0.0", "--node-timeout=2s"});
  REQUIRE(options.ok());
  CHECK(Endpoint{options->host, options->port} == Endpoint{"10.0.0.1", 7001});
  CHECK(options->seeds == std::vector<Endpoint>{{"::1", 7002}, {"127.0.0.1", 7003}});
  CHECK(options->copies == 3);
  CHECK(options->node.open_bus);
  CHECK(options->directory == "/d");
  CHECK(options->listen_host == "0.0.0.0");
  CHECK(options->node.node_timeout == absl::Seconds(2));
  CHECK(FromWords({"7001", "--copies-port=8001"})->copies_port == 8001);
  CHECK(FromWords({"7001"})->node.node_timeout == absl::Seconds(1));
  CHECK(FromWords({"10.0.0.1:7001"})->node.node_timeout == absl::Seconds(15));
}

TEST_CASE("Quick detection is on unless the command line has a long timeout, or says otherwise") {
  const auto quick = [](const char* first, const char* second) {
    return FromWords({"10.0.0.1:7001", first, second})->node.QuickDetection();
  };
  CHECK(quick("--open-bus", "--reads=auto"));
  CHECK(quick("--open-bus", "--node-timeout=2s"));
  CHECK(quick("--open-bus", "--node-timeout=15s"));
  CHECK_FALSE(quick("--open-bus", "--node-timeout=16s"));
  CHECK_FALSE(quick("--quick-detection=off", "--node-timeout=2s"));
  CHECK_FALSE(quick("--quick-detection", "off"));
  CHECK(quick("--quick-detection=on", "--node-timeout=2s"));
  CHECK(quick("--node-timeout=2s", "--quick-detection=on"));
  CHECK(FromWords({"7001", "--reads=lease"})->service.reads == ReadMode::kByLease);
  CHECK(FromWords({"7001", "--reads", "confirmed"})->service.reads == ReadMode::kConfirmed);
}

TEST_CASE("A shorter timeout leaves quick detection on, in a service and in a group") {
  for (const char* own : {"7001", "10.0.0.1:7001"}) {
    const ServerOptions options = *FromWords({own, "--seeds=7001", "--node-timeout=900ms"});
    CHECK(NodeOptionsOf(options).QuickDetection());
    CHECK(NodeOptionsOf(ForGroup(options)).quick_detection == true);
    CHECK(NodeOptionsOf(ForGroup(options)).node_timeout == absl::Milliseconds(900));
  }
  ServerOptions fields;
  fields.node.node_timeout = absl::Seconds(2);
  CHECK(NodeOptionsOf(fields).QuickDetection());
  fields.node = Options::Wan();
  CHECK_FALSE(NodeOptionsOf(fields).QuickDetection());
}

TEST_CASE("A timeout counts also if it equals a default") {
  Group::Options member;
  CHECK(ForGroup(member.server).node.node_timeout == absl::Milliseconds(2500));
  CHECK(ForGroup(member.server).node.max_frame_bytes == Options::ForGroup().max_frame_bytes);
  member.server.node.node_timeout = absl::Seconds(15);
  CHECK(ForGroup(member.server).node.node_timeout == absl::Seconds(15));
  CHECK(NodeOptionsOf(*FromWords({"10.0.0.1:7001"})).quick_detection ==
        NodeOptionsOf(*FromWords({"10.0.0.1:7001", "--node-timeout=15s"})).quick_detection);
}

TEST_CASE("Switches take a value, and a host to listen at is written as in an address") {
  const auto read = [](const char* flag) {
    const auto options = FromWords({"7001", flag});
    REQUIRE(options.status() == absl::OkStatus());
    return *options;
  };
  CHECK(read("--open-bus=true").node.open_bus);
  CHECK(read("--open-clients").open_clients);
  CHECK_FALSE(read("--open-bus=0").node.open_bus);
  CHECK_FALSE(read("--no-operators=on").serve_operators);
  CHECK_FALSE(read("--no-crash-evidence").node.crash_evidence);
  CHECK(read("--no-crash-evidence=false").node.crash_evidence);
  CHECK(read("--listen=[::]").listen_host == "::");
  CHECK(read("--listen=fd00::10").listen_host == "fd00::10");
  CHECK(read("--listen=*").listen_host == "");
  CHECK_THAT(FromWords({"7001", "--open-bus", "0"}).status().ToString(),
             Catch::Contains("write --open-bus=0"));
}

TEST_CASE("A server at a wildcard is refused, in any spelling") {
  const TempDir dir;
  InMemory<TextMachine> machines;
  for (const char* own : {"0.0.0.0:7001", "0:7001", "[::]:7001", "[0:0::0]:7001", "*:7001",
                          "[::ffff:0.0.0.0]:7001", "0x0:7001"}) {
    // Nothing can be opened there, so that no server starts if the address passes.
    const std::string directory = "--directory=" + dir.File("none");
    CHECK_THAT(Server::Start(*FromWords({own, directory.c_str()}), machines).status().ToString(),
               Catch::Contains("nobody can call this node") && Catch::Contains("--listen="));
  }
}

TEST_CASE("The flags about zones are read as meant, or refused by name") {
  for (const char* list : {"east 1,west", "east 1, west", " east 1 ,\r\nwest, "}) {
    const auto placement = FromWords({"7001", "--primary-zones", list})->service.placement;
    for (const std::string zone : {"east 1", "west", "east", ""})
      CHECK(IsPrimaryZone(ZoneKey(zone), placement) == (zone == "east 1" || zone == "west"));
  }
  CHECK(FromWords({"7001", "--min-zones=2"})->service.placement.min_zones == 2);
  for (const std::string flag : {"--primary-zones= ,", "--min-zones=0", "--min-zones=3"}) {
    CHECK_THAT(FromWords({"7001", flag.c_str()}).status().ToString(),
               Catch::Contains(flag.substr(0, flag.find('='))));
  }
}

TEST_CASE("Seeds are read as meant, or refused with the cause") {
  const std::vector<Endpoint> both{{"a", 7000}, {"b", 7000}};
  for (const char* list : {"a:7000;b:7000", "a:7000 b:7000", " a:7000 ,\r\nb:7000, "})
    CHECK(FromWords({"7001", "--seeds", list})->seeds == both);
  for (const char* list : {"[fd00::10]:7000", "fd00::10:7000"})
    CHECK(FromWords({"7001", "--seeds", list})->seeds == std::vector<Endpoint>{{"fd00::10", 7000}});
  const auto refusal = [](const char* list) {
    return std::string(FromWords({"7001", "--seeds", list}).status().message());
  };
  CHECK(absl::StrContains(refusal("tcp://a:7000"), "leave out tcp://"));
  CHECK(absl::StrContains(refusal("fd00::10"), "[ADDRESS]:PORT"));
  CHECK(absl::StrContains(refusal("a:7000:7001"), "is no address"));
  CHECK(absl::StrContains(refusal("a::b::c:7000"), "is no address"));
  CHECK(absl::StrContains(refusal("\"a:7000"), "is no address"));
}

TEST_CASE("A bad argument is named") {
  CHECK_FALSE(FromWords({}).ok());
  for (const char* bad :
       {"70000", ":1", "x", "--copies=0", "--listen=", "--node-timeout=1", "--reads=fast",
        "--quick-detection=1", "--node-timeout=0", "--node-timeout=-1s", "--node-timeout=inf",
        "--listen=7000", "--listen=0.0.0.0:7000", "--listen=[::]:7000", "--listen=a,b",
        "--open-bus=", "--no-operators=perhaps"}) {
    CHECK(FromWords({"7001", bad}).status().ToString().find(std::string("bad argument: ") + bad) !=
          std::string::npos);
  }
}

TEST_CASE("A command line may be typed in the usual ways, and a refusal tells the cause") {
  const auto options =
      FromWords({"7001", "--seeds", "7001,7002,", "--seeds=localhost:7003", "--copies", "3"});
  REQUIRE(options.ok());
  CHECK(options->seeds.size() == 3);
  CHECK(options->copies == 3);
  CHECK(absl::IsCancelled(FromWords({"--help"}).status()));
  CHECK(FromWords({"7001", "--node-timeout=2000"}).status().ToString().find("2000ms") !=
        std::string::npos);
}

TEST_CASE("A command line names seeds, with three copies unless it says otherwise") {
  const auto options = FromWords(
      {"7001", "--seeds=7002,db:7001", "--seeds", "DB:7001", "--zone=b", "--cluster-name", "shop"});
  REQUIRE(options.ok());
  CHECK(options->seeds == std::vector<Endpoint>{{"127.0.0.1", 7002}, {"db", 7001}, {"DB", 7001}});
  CHECK((options->zone == "b" && options->cluster_name == "shop" && options->copies == 3));
  const Service::Seeds named = *SeedBuses(*options);
  CHECK(CheckedSeeds({named.buses, named.expect, named.copies})->expect == 3);
  const auto two = SeedBuses(*FromWords({"7001", "--copies=2", "--seeds=7001", "--expect=5"}));
  CHECK((two->copies == 2 && two->expect == 5));
  ServerOptions fields;
  fields.seeds = {{"127.0.0.1", 7001}};
  CHECK(SeedBuses(fields)->copies == 3);
  for (const int copies : {2, 5}) {
    fields.copies = copies;
    CHECK(SeedBuses(fields)->copies == copies);
  }
}

TEST_CASE("Seeds that cannot work are refused with the way out") {
  const auto refusal = [](const std::string& word) {
    const auto options = FromWords({"7001", "--seeds=7001", word.c_str()});
    const std::string text(options.status().message());
    return text.substr(0, text.find('\n'));
  };
  std::string most = "--seeds=7001";
  for (int port = 7002; port <= 7064; ++port) absl::StrAppend(&most, ",", port);
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"7002", "by commas in --seeds"},
      {"--seeds=", "HOST:PORT"},
      {"--seeds=,", "HOST:PORT"},
      {"--seeds=db", "HOST:PORT"},
      {"--seeds=a b:1", "'a' is no address"},
      {"--seeds=0", "1 to 55535"},
      {"--seeds=55536", "1 to 55535"},
      {most + ",7065", "1 to 64"},
      {"--bootstrap=yes", "manual or automatic"},
      {"--expect=0", "1 or more"},
      {"--expect=1025", "1 to 1024"},
      {"--zone=", "a name"},
      {"--zone=a\tb", "control characters"},
      {"--zone=" + std::string(513, 'z'), "at most 512"},
      {"--cluster-name=" + std::string(65, 'n'), "at most 64"}};
  for (const auto& [word, way_out] : cases) CHECK_THAT(refusal(word), Catch::Contains(way_out));
  for (const std::string& word :
       {most, std::string("--expect=1024"), "--zone=" + std::string(512, 'z'),
        "--cluster-name=" + std::string(64, 'n')}) {
    CHECK(refusal(word).empty());
  }
  CHECK(absl::IsFailedPrecondition(SeedBuses(*FromWords({"7001", "--seeds=10.0.0.2:1"})).status()));
  ServerOptions twice = *FromWords({"7001", "--zone=a"});
  twice.node.details.metadata[NodeDetails::kZone] = "b";
  InMemory<TextMachine> machines;
  CHECK(absl::IsInvalidArgument(Server::Start(twice, machines).status()));
}

TEST_CASE("A lookup does not hold the loop, and spells this node as it spells itself") {
  uv_loop_t loop;
  uv_loop_init(&loop);
  const ServerOptions options = *FromWords({"localhost:7001"});
  for (const char* host : {"127.0.0.1", "localhost"}) {
    std::vector<Endpoint> buses;
    SeedLookups lookups(&loop, options);
    lookups.LookUp({host, 17001}, [&](std::vector<Endpoint> found) { buses = std::move(found); });
    CHECK(buses.empty());
    while (buses.empty() && uv_run(&loop, UV_RUN_ONCE) != 0) continue;
    CHECK(std::ranges::count(buses, Endpoint{"localhost", 17001}) > 0);
  }
  uv_run(&loop, UV_RUN_DEFAULT);
  CHECK(uv_loop_close(&loop) == 0);
}

TEST_CASE("The options of placement are checked, and need seeds") {
  const auto parse = [](std::vector<const char*> words) {
    words.insert(words.begin(), {"program", "7000"});
    return ServerOptions::FromCommandLine(static_cast<int>(words.size()), words.data());
  };
  const auto options = parse({"--seeds=7000", "--shards=512", "--replace-after", "30s"});
  REQUIRE(options.ok());
  CHECK(options->service.placement.shards == 512);
  CHECK(options->service.placement.replace_after == absl::Seconds(30));
  for (const char* bad :
       {"--shards=513", "--weight=0", "--replace-after=5", "--replace-after=0s"}) {
    CHECK(absl::StrContains(parse({"--seeds=7000", bad}).status().message(), bad));
  }
  CHECK(absl::StrContains(parse({"--weight=5"}).status().message(), "give --seeds"));
}

absl::StatusOr<Group::Options> MemberFromWords(std::vector<const char*> words,
                                               std::vector<std::string>* others = nullptr) {
  words.insert(words.begin(), {"program", "7001", "--seeds=7001"});
  return Group::Options::FromCommandLine(static_cast<int>(words.size()), words.data(), others,
                                         "  --database=URL\n");
}

TEST_CASE("A member's help shows only what a group uses, with a group's defaults") {
  const absl::Status help = MemberFromWords({"--help"}).status();
  REQUIRE(absl::IsCancelled(help));
  const std::string usage(help.message());
  for (const char* word : {"found", "shard", "copies", "--reads", "--restore", "record"})
    CHECK_THAT(usage, !Catch::Contains(word));
  CHECK_THAT(usage, Catch::Contains("has failed (2.5s)") &&
                        Catch::Matchers::EndsWith("\n  --database=URL"));
  CHECK(ForGroup(MemberFromWords({})->server).node.node_timeout == absl::Milliseconds(2500));
  CHECK(ForGroup(MemberFromWords({"--node-timeout=1s"})->server).node.node_timeout ==
        absl::Seconds(1));
}

TEST_CASE("A member's command line names partitions, a level and a hostname") {
  const auto options =
      MemberFromWords({"--partitions", "4096", "--log-level=WARNING", "--hostname=w1.example"});
  REQUIRE(options.status() == absl::OkStatus());
  CHECK(options->partitions == 4096);
  CHECK(options->server.log_level == LogLevel::kWarning);
  CHECK(options->server.node.details.hostname == "w1.example");
  CHECK(FromWords({"7001", "--log-level=debug"})->log_level == LogLevel::kDebug);
  for (const char* bad :
       {"--partitions=0", "--partitions=4097", "--partitions=99999999999", "--partitions=-1"})
    CHECK_THAT(MemberFromWords({bad}).status().ToString(), Catch::Contains("from 1 to 4096"));
  for (const char* bad : {"--log-level=loud", "--hostname=", "--hostname=a:1", "--other", "7002"}) {
    CHECK_THAT(MemberFromWords({bad}).status().ToString(),
               Catch::Contains(std::string("bad argument: ") + bad));
  }
  CHECK_THAT(FromWords({"7001", "--partitions=2"}).status().ToString(),
             Catch::Contains("only a group has this option"));
}

TEST_CASE("A member leaves other arguments to its program, or else takes a service's flags") {
  std::vector<std::string> others;
  const auto options =
      MemberFromWords({"--database", "db", "--zone", "a", "--shards", "3", "-v", "file"}, &others);
  REQUIRE(options.status() == absl::OkStatus());
  CHECK(options->server.zone == "a");
  CHECK(others == std::vector<std::string>{"--database", "db", "--shards", "3", "-v", "file"});
  CHECK(MemberFromWords({"--copies=2", "--shards", "3", "--reads=lease", "--slow-after=inf",
                         "--replace-after=1m", "--copies-port=1"})
            .status() == absl::OkStatus());
}

TEST_CASE("A server does not wait for seeds whose links it would refuse") {
  InMemory<TextMachine> machines;
  CHECK(absl::IsFailedPrecondition(
      Server::Start(*FromWords({"7001", "--seeds=10.0.0.2:7001"}), machines).status()));
}

}  // namespace
}  // namespace clusterkit
