// The section Replication of INFO.

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "kvserver/replication/commands.h"
#include "kvserver/replication/replication.h"
#include "kvserver/server/loop_handles.h"
#include "kvserver/server/server.h"

namespace kv {
namespace {

std::string_view StateText(ReplicationPrimary::State state) {
  using State = ReplicationPrimary::State;
  switch (state) {
    case State::kWaiting:
      return "wait_bgsave";
    case State::kSyncing:
    case State::kLoading:
    case State::kCatchingUp:
      return "send_bulk";
    case State::kOnline:
      return "online";
  }
  return "online";
}

void WriteReplicaSide(const Config& config, const Replication& replication, InfoWriter& info) {
  const clusterkit::Endpoint primary = replication.PrimaryAddress();
  const auto offset = static_cast<int64_t>(replication.offset());
  const int64_t now_ms = NowMs();
  const std::optional<int64_t> heard_ms = replication.replica_side().heard_ms();
  info.Field("master_host", primary.host);
  info.Field("master_port", int64_t{primary.port});
  info.Field("master_link_status", replication.link_up() ? "up" : "down");
  info.Field("master_last_io_seconds_ago",
             replication.link_up() ? (now_ms - *heard_ms) / 1000 : int64_t{-1});
  info.Field("master_sync_in_progress", int64_t{replication.loading() ? 1 : 0});
  info.Field("slave_read_repl_offset", offset);
  info.Field("slave_repl_offset", offset);
  if (!replication.link_up()) {
    info.Field("master_link_down_since_seconds",
               heard_ms.has_value() ? (now_ms - replication.replica_side().down_since_ms()) / 1000
                                    : int64_t{-1});
  }
  info.Field("slave_priority", config.replica_priority);
  info.Field("slave_read_only", int64_t{1});
  info.Field("replica_announced", int64_t{1});
}

void WriteReplicas(const Replication& replication, InfoWriter& info) {
  const auto& replicas = replication.primary_side().replicas();
  info.Field("connected_slaves", static_cast<int64_t>(replicas.size()));
  for (size_t i = 0; i < replicas.size(); ++i) {
    const ReplicationPrimary::Replica& replica = replicas[i];
    info.Field(absl::StrCat("slave", i),
               absl::StrCat("ip=", replica.host, ",port=", replica.port, ",state=",
                            std::string(StateText(replica.state)), ",offset=", replica.acked,
                            ",lag=", (NowMs() - replica.last_heard_ms) / 1000));
  }
}

void WriteReplication(const Config& config, const Replication& replication, InfoWriter& info) {
  const DataState& data = replication.data();
  info.Field("role", replication.is_replica() ? "slave" : "master");
  if (replication.is_replica()) WriteReplicaSide(config, replication, info);
  WriteReplicas(replication, info);
  info.Field("master_failover_state", "no-failover");
  info.Field("master_replid", data.stream_id);
  info.Field("master_replid2", data.second_id);
  info.Field("master_repl_offset", static_cast<int64_t>(data.progress.offset));
  info.Field("second_repl_offset", data.second_offset);
  const ReplicationBacklog& backlog = data.backlog;
  info.Field("repl_backlog_active", int64_t{backlog.active() ? 1 : 0});
  info.Field("repl_backlog_size", config.repl_backlog_size);
  info.Field("repl_backlog_first_byte_offset",
             backlog.active() ? static_cast<int64_t>(backlog.first()) + 1 : int64_t{0});
  info.Field("repl_backlog_histlen", static_cast<int64_t>(backlog.size()));
  if (!config.cluster_enabled) return;
  // Not Redis's: what elections compare before the offset, and whether there is a whole copy.
  info.Field("history_epoch", static_cast<int64_t>(data.progress.history.value));
  info.Field("data_complete", int64_t{data.progress.synced ? 1 : 0});
  const clusterkit::ShardCopies& copies = replication.safe_writes().copies();
  info.Field("safe_writes", replication.safe_writes().StateText());
  info.Field("safe_writes_term", static_cast<int64_t>(copies.term.value));
  info.Field("safe_writes_copies", static_cast<int64_t>(copies.must_have.size()));
  info.Field("safe_writes_in_sync", MembersText(copies.agreed));
  info.Field("safe_writes_tainted", int64_t{copies.agreed.tainted ? 1 : 0});
}

}  // namespace

void AddReplicationInfo(Server& server, const Replication& replication) {
  server.info().Set("Replication", [&server, &replication](InfoWriter& info) {
    WriteReplication(server.config(), replication, info);
  });
}

}  // namespace kv
