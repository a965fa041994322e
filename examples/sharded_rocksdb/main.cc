// A durable key-value store on several machines.
//
//   CLUSTER_PEM   names a file for TLS between nodes, and for clusterkit-ctl
//   CLIENT_PEM    names another one for clients, who then call through a Client instead of by lines
//   NO_SYNC=1     skips the syncs of the disk, for measurements

#include <cstdlib>
#include <functional>
#include <iostream>

#include "absl/strings/numbers.h"
#include "absl/time/clock.h"
#include "clusterkit/describe.h"
#include "clusterkit/printable.h"
#include "clusterkit/server/server.h"
#include "clusterkit/tls/environment.h"
#include "sharded_rocksdb/store.h"

namespace ck = clusterkit;
using Kind = ck::Outcome::Kind;

static void Log(ck::LogLevel level, const absl::Status& notice) {
  const ck::LogLine line{absl::Now(), level, ck::PrintableText(std::string(notice.message()))};
  std::cerr << ck::Describe(line) + "\n";
}

int main(int argc, char** argv) {
  auto options = ck::ServerOptions::FromCommandLine(argc, argv);
  if (absl::IsCancelled(options.status())) {  // By --help.
    return std::cout << options.status().message() << "\n", 0;
  }
  if (!options.ok()) return std::cerr << options.status().message() << "\n", 2;
  const auto tls = ck::tls::FromEnvironment();
  if (!tls.ok()) return std::cerr << tls.status() << "\n", 1;
  options->security = tls->nodes.get();
  options->client_security = tls->clients.get();
  options->serve_clients = tls->clients != nullptr;
  bool no_sync = false;
  const char* word = std::getenv("NO_SYNC");
  if (word != nullptr && *word != '\0' && !absl::SimpleAtob(word, &no_sync)) {
    return std::cerr << "NO_SYNC takes 1 or 0, true or false, yes or no\n", 2;
  }
  if (no_sync) std::cerr << "NO_SYNC is set, so a power cut loses acknowledged writes\n";
  const auto stores = ck::RocksStore::ForEachShard(
      {.path = options->directory + "/store-" + std::to_string(options->port),
       .sync = !no_sync,
       .on_notice = std::bind_front(Log, ck::LogLevel::kWarning)},
      ApplyRecord, AnswerQuery);
  auto server = ck::Server::Start(*options, *stores);
  if (absl::IsCancelled(server.status())) {  // By --export.
    return Log(ck::LogLevel::kInfo, server.status()), 0;
  }
  if (!server.ok()) return Log(ck::LogLevel::kError, server.status()), 1;

  ck::Service& service = (*server)->service();
  (*server)->OnRequest([&](std::string_view line, ck::Service::Done reply) {
    const std::string_view rest = line.substr(line.find(' ') + 1);
    const std::string_view key = rest.substr(0, rest.find(' '));
    const ck::SlotId slot = ck::SlotForKey(key);
    const bool one_key = !key.empty() && key == rest;
    if ((line.starts_with("SET ") && !key.empty()) || (line.starts_with("DEL ") && one_key)) {
      service.Write(slot, std::string(line), ck::Safety::kSafe, std::move(reply));
    } else if (line.starts_with("GET ") && one_key) {
      service.Read(slot, std::string(key), ck::Safety::kSafe, std::move(reply));
    } else if (line == "SHARDS") {
      reply({Kind::kDone, service.DescribeShards(), {}});
    } else {
      reply({Kind::kRefused, "say SET key value, GET key or DEL key", {}});
    }
  });
  // This line changes the cluster, so the server takes it from operators only.
  (*server)->OnOperatorRequest("LEAVE", [&](std::string_view line, ck::Service::Done reply) {
    if (line != "LEAVE") return reply({Kind::kRefused, "say LEAVE, to the node that is to go", {}});
    const absl::Status begun = (*server)->node().Leave(absl::Hours(1));
    reply({begun.ok() ? Kind::kDone : Kind::kRefused, begun.ToString(), {}});
  });
  return (*server)->Run();
}
