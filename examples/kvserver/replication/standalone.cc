#include "kvserver/replication/standalone.h"

#include <string_view>

#include "absl/strings/str_cat.h"
#include "kvserver/replication/commands.h"
#include "kvserver/server/log.h"
#include "kvserver/server/persistence.h"
#include "kvserver/server/server.h"

namespace kv {

Standalone::Standalone(Server& server) : server_(server), replication_(server, *this) {
  AddReplicationCommands(server.commands());
  AddReplicationInfo(server, replication_);
  const std::optional<RdbHead>& head = server.persistence().loaded();
  const bool adopted = head.has_value() && !head->stream_id.empty();
  if (adopted) replication_.Adopt(*head);
  replication_.StartPersistence(adopted);
  server.OnConfigChange([this](std::string_view directive) {
    if (directive == "replicaof") Obey();
  });
  if (server.config().replicaof.host.empty()) {
    replication_.StartAsPrimary(/*has_data=*/true);
  } else {
    Obey();
  }
}

clusterkit::Endpoint Standalone::PrimaryAddress() { return server_.config().replicaof; }

void Standalone::Obey() {
  const clusterkit::Endpoint primary = PrimaryAddress();
  if (!primary.host.empty()) {
    Log(LogLevel::kNotice, absl::StrCat("REPLICAOF ", primary.host, ":", primary.port, " enabled"));
    // A name for this server alone: each primary is another one than that before.
    replication_.Follow(*clusterkit::NodeId::FromHex(RandomReplicationId()), /*other_shard=*/false);
  } else if (replication_.is_replica()) {
    Log(LogLevel::kNotice, "MASTER MODE enabled");
    replication_.Promote(replication_.data().progress.history.value);
  }
}

}  // namespace kv
