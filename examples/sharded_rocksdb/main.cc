// A durable key-value store on several machines. CLUSTER_PEM names a file for TLS between nodes.

#include <cstdlib>
#include <iostream>
#include <sstream>

#include "clusterkit/describe.h"
#include "clusterkit/server/server.h"
#include "clusterkit/tls/tls.h"
#include "sharded_rocksdb/store.h"

namespace ck = clusterkit;
using Kind = ck::Outcome::Kind;

// `words`: the first slot, the last one, and the address of the primary that is to have them.
static absl::Status Move(ck::Server& server, std::istringstream words) {
  ck::SlotId first, last;
  std::string to;
  if (!(words >> first.value >> last.value >> to) || last < first || last.value >= ck::kSlotCount) {
    return absl::InvalidArgumentError("say MOVE first last host:port, with slots from 0 to 16383");
  }
  const auto view = server.node().view();
  // A guest has the address of its host, and is meant only if it alone is a primary.
  const auto rank = [](const ck::NodeView& node) {
    return std::pair(node.role != ck::Role::kPrimary,
                     node.details.metadata.contains(ck::Service::kGuestOf));
  };
  const ck::NodeView* target = nullptr;
  for (const auto& node : view->nodes()) {
    const std::string bare = node->client.host + ":" + std::to_string(node->client.port);
    if (ck::Describe(node->client) != to && bare != to) continue;
    if (target == nullptr || rank(*node) < rank(*target)) target = node.get();
  }
  if (target == nullptr) return absl::NotFoundError("no node has the address " + to);
  return server.service().MoveSlots(ck::SlotSet::Of({first, last}), target->id);
}

int main(int argc, char** argv) {
  auto options = ck::ServerOptions::FromCommandLine(argc, argv);
  if (absl::IsCancelled(options.status())) {  // By --help.
    return std::cout << options.status().message() << "\n", 0;
  }
  if (!options.ok()) return std::cerr << options.status().message() << "\n", 2;
  options->on_event = [](const ck::Event& event) { std::cout << ck::Describe(event) << std::endl; };
  options->fold_moves = true;
  options->on_record_event = [](const auto& event) { std::cout << event.text << std::endl; };
  absl::StatusOr<std::unique_ptr<ck::tls::Channels>> tls = nullptr;
  if (const char* pem = std::getenv("CLUSTER_PEM")) tls = ck::tls::Channels::Load({pem, pem, pem});
  if (!tls.ok()) return std::cerr << tls.status() << "\n", 1;
  options->security = tls->get();
  const auto stores = ck::RocksStore::ForEachShard(
      {.path = options->directory + "/store-" + std::to_string(options->port),
       .sync = std::getenv("NO_SYNC") == nullptr,
       .on_notice = [](const absl::Status& notice) { std::cerr << notice << "\n"; }},
      ApplyRecord, AnswerQuery);
  auto server = ck::Server::Start(*options, *stores);
  if (!server.ok()) return std::cerr << server.status() << "\n", 1;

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
    } else if (line.starts_with("MOVE ")) {
      const absl::Status begun = Move(**server, std::istringstream(std::string(rest)));
      reply({begun.ok() ? Kind::kDone : Kind::kRefused, begun.ToString(), {}});
    } else if (line == "SHARDS") {
      reply({Kind::kDone, service.DescribeShards(), {}});
    } else if (line == "LEAVE") {
      const absl::Status begun = (*server)->node().Leave(absl::Hours(1));
      reply({begun.ok() ? Kind::kDone : Kind::kRefused, begun.ToString(), {}});
    } else {
      reply({Kind::kRefused, "say SET key value, GET key, DEL key, MOVE first last host:port", {}});
    }
  });
  return (*server)->Run();
}
