// Locks with queues, leases and fencing tokens, replicated and on disk. README.md describes them,
// and locks.py is a caller. CLUSTER_PEM and CLIENT_PEM name files for TLS: see docs/security.md.

#include <algorithm>
#include <iostream>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "clusterkit/rocksdb/store.h"
#include "clusterkit/server/server.h"
#include "clusterkit/tls/environment.h"
#include "lock_rules.h"

namespace ck = clusterkit;

namespace {

// Each node says in its metadata that it can execute "wait" records. A node of the first version
// would skip them, and its copies would differ from the others.
constexpr char kQueues[] = "lock-queues";

bool AllNodesQueue(const ck::Node& node) {
  const auto view = node.view();
  return std::ranges::all_of(
      view->nodes(), [](const auto& member) { return member->details.metadata.contains(kQueues); });
}

}  // namespace

int main(int argc, char** argv) {
  auto options = ck::ServerOptions::FromCommandLine(argc, argv);
  if (IsCancelled(options.status())) return std::cout << options.status().message() << "\n", 0;
  if (!options.ok()) return std::cerr << options.status().message() << "\n", 2;
  const auto tls = ck::tls::FromEnvironment();
  if (!tls.ok()) return std::cerr << tls.status() << "\n", 1;
  options->security = tls->nodes.get();
  options->client_security = tls->clients.get();
  options->serve_clients = true;
  options->node.details.metadata[kQueues] = "yes";

  const ck::Node* node = nullptr;  // Queries come only while the server runs.
  const auto answer = [&node](const ck::SlotData& data, std::string_view query) {
    return lock_service::Answer(data, query, [&node] { return AllNodesQueue(*node); });
  };
  const std::string path = absl::StrCat(options->directory, "/locks-", options->port);
  const auto stores = ck::RocksStore::ForEachShard(
      {.path = path,
       .on_notice = [](const absl::Status& notice) { std::cerr << notice << "\n"; },
       .next_wake = lock_service::NextEnd,
       .wake = lock_service::Expire},
      lock_service::Apply, answer);
  const auto server = ck::Server::Start(*options, *stores);
  if (!server.ok()) return std::cerr << server.status() << "\n", 1;
  node = &(*server)->node();
  return (*server)->Run();
}
