#include "kvserver/replication/replication.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "kvserver/server/log.h"
#include "kvserver/server/loop_handles.h"
#include "kvserver/server/persistence.h"
#include "kvserver/server/server.h"

namespace kv {
namespace {

using clusterkit::Epoch;
using clusterkit::Progress;

// How often progress is told while data flow. Broken links are told at once.
constexpr uint64_t kCronMs = 100;
// The age of the last byte grows without being told; this bounds how much too old it looks. A
// little less than the second that may lie between two calls of Cron.
constexpr int64_t kReportIntervalMs = 950;

// Keys that arrive from another node were safe there, whoever wrote them.
bool BringsKeys(const CommandSpec& spec) { return spec.name == "restore-asking"; }

}  // namespace

Replication::Replication(Server& server, Cluster& cluster)
    : server_(server),
      cluster_(cluster),
      primary_side_(server, data_),
      replica_side_(server, data_, *this),
      waits_(server, primary_side_),
      safe_writes_(server, primary_side_, data_),
      cron_(server.loop(), [this] { Cron(); }),
      turn_(server.loop(), [this] { OnTurn(); }) {
  server.executor().set_replication_sink(this);
  server.executor().set_replication(this);
  server.OnClientClosed([this](const Client& client) {
    primary_side_.OnClientClosed(client.id);
    waits_.Forget(client.id);
    safe_writes_.Forget(client.id);
  });
  StartCron();
}

Replication::~Replication() {
  server_.persistence().log().Start(nullptr);
  server_.executor().set_replication_sink(nullptr);
  server_.executor().set_replication(nullptr);
}

// --- Role ---

void Replication::Adopt(const RdbHead& head) {
  data_.Replace(head.stream_id, head.offset);
  data_.progress.history = Epoch{head.history};
}

void Replication::StartPersistence(bool adopted) {
  Persistence& persistence = server_.persistence();
  persistence.set_source([this] { return Describe(); });
  if (!adopted) persistence.log().Restart();
  persistence.log().Start([this] { return data_.copy; });
}

void Replication::StartAsPrimary(bool has_data) {
  withheld_ = true;
  server_.executor().set_replica(true);
  if (has_data) Release(data_.progress.history);
  Report();
}

void Replication::Release(Epoch history) {
  withheld_ = false;
  server_.executor().set_replica(false);
  // What comes now is not what the stream of the snapshot had next.
  if (data_.progress.synced) data_.BeginHistory(history);
  data_.progress.history = history;
  data_.progress.synced = true;
}

void Replication::Follow(const clusterkit::NodeId& primary, bool other_shard) {
  if (primary_id_ == primary && !other_shard) return;
  primary_id_ = primary;
  withheld_ = false;
  server_.executor().set_replica(true);
  SetLogRole(LogRole::kReplica);
  primary_side_.DropAll();
  waits_.RefuseAll();
  server_.executor().DisconnectBlocked();
  if (other_shard) {
    data_ = DataState();
    server_.persistence().log().Restart();
  }
  replica_side_.Stop();
  replica_side_.Start();
  Report();
}

void Replication::Promote(uint64_t history) {
  if (!is_replica() && data_.progress.history == Epoch{history}) return;
  primary_id_.reset();
  withheld_ = false;
  server_.executor().set_replica(false);
  replica_side_.Stop();
  SetLogRole(LogRole::kPrimary);
  data_.BeginHistory(Epoch{history});
  data_.progress.synced = true;  // Whatever is here is the data from now on.
  Report();
  Log(LogLevel::kNotice, absl::StrCat("Setting secondary replication ID to ", data_.second_id,
                                      ", valid up to offset: ", data_.second_offset,
                                      ". New replication ID is ", data_.stream_id));
}

void Replication::BecomeEmpty() {
  const bool was_replica = is_replica();
  primary_id_.reset();
  withheld_ = false;
  replica_side_.Stop();
  if (was_replica) server_.keyspace().Clear();
  server_.executor().set_replica(false);
  SetLogRole(LogRole::kPrimary);
  primary_side_.DropAll();
  data_ = DataState();
  data_.progress.synced = true;
  server_.persistence().log().Restart();
  Report();
}

// --- Commands ---

std::string_view Replication::Attach(Client& client, const ReplicationPrimary::Position& position) {
  if (is_replica()) {
    // This node may be about to lead. After ERR a Redis server falls back to SYNC, and then has no
    // offset for a manual failover.
    if (position.by_psync && position.stream_id == data_.stream_id)
      return "NOMASTERLINK Can't SYNC with a replica: only primaries have replicas here";
    return "ERR Can't SYNC with a replica: only primaries have replicas here";
  }
  const std::string& wanted = primary_side_.AnnouncementOf(client.id).primary_id;
  if (!wanted.empty() && wanted != cluster_.MyId()) {
    return "ERR Can't SYNC: this is not the primary that you follow, but another node";
  }
  // Whoever copied this node now would lose what others still have.
  if (withheld_ || cluster_.data_missing()) return "NOMASTERLINK data is missing here";
  primary_side_.Attach(client, position);
  backlog_used_ms_ = NowMs();  // The replica may be gone again before Cron sees it.
  return {};
}

void Replication::OnAck(ClientId id, uint64_t offset, const clusterkit::CopyId& copy, Epoch term) {
  primary_side_.OnAck(id, offset, copy, term);
  waits_.Check();
  safe_writes_.OnAck();
  if (safe_writes_.lacks_copies()) ReportIfDue();
}

void Replication::Wait(Client& client, int64_t replicas, int64_t timeout_ms) {
  waits_.Add(client, replicas, timeout_ms);
}

std::optional<RdbHead> Replication::Describe() const {
  if (!data_.progress.synced) return std::nullopt;
  RdbHead head;
  head.stream_id = data_.stream_id;
  head.offset = data_.progress.offset;
  head.history = data_.progress.history.value;
  head.shard_id = cluster_.MyShardId();
  return head;
}

std::string_view Replication::ReadRefusal(bool has_keys) const {
  if (!is_replica() || link_up()) return {};
  if (!server_.config().replica_serve_stale_data) {
    return "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.";
  }
  const bool has_nothing = !data_.progress.synced && server_.keyspace().size() == 0;
  if (!has_keys || !has_nothing) return {};
  return "MASTERDOWN Link with MASTER is down and this replica has no data yet.";
}

bool Replication::MustBeSafe(const Client& client, const CommandSpec& spec) const {
  return safe_writes_.Covers(client, BringsKeys(spec));
}

bool Replication::EnoughGoodReplicas(const Client& client, const CommandSpec& spec) const {
  const Config& config = server_.config();
  if (safe_writes_.Impossible(client, BringsKeys(spec))) return false;
  // The gate has seen to writes with keys. A node without slots may always flush what it has.
  if (safe_writes_.AwaitsCluster(client) && cluster_.ServesUnder().has_value()) return false;
  if (config.min_replicas_to_write <= 0 || config.min_replicas_max_lag <= 0) return true;
  return primary_side_.CountGood(NowMs(), config.min_replicas_max_lag * 1000) >=
         config.min_replicas_to_write;
}

uint64_t Replication::AskReplicas() {
  const uint64_t offset = data_.progress.offset;
  primary_side_.RequestAcks();
  primary_side_.Flush();
  return offset;
}

// --- Stream ---

void Replication::Propagate(Args args) {
  server_.persistence().log().Append(args);
  if (!is_replica()) return primary_side_.Append(args);
  // A replica applies its primary's stream; it has none of its own. What else changes is the rest
  // of a transaction that began when this was the primary.
  if (replica_side_.applying() || !data_.in_stream()) return;
  Log(LogLevel::kWarning, "A change of the former primary comes too late for its successor.");
  data_.ForgetStream();
  replica_side_.Start();
}

std::pair<std::string, std::string> Replication::CopyWords() {
  if (server_.config().safe_writes_in_force() == SafeWritesMode::kNo) return {};
  return {absl::StrCat(cluster_.MyId(), ".", data_.copy),
          absl::StrCat(cluster_.copies_term().value)};
}

std::string Replication::PrimaryId() {
  const bool in_cluster = !cluster_.MyId().empty();
  return primary_id_.has_value() && in_cluster ? primary_id_->ToHex() : std::string();
}

void Replication::GiveUpData(uint64_t history) {
  server_.persistence().log().Restart();
  data_.ForgetStream();
  data_.copy = RandomCopyNumber();  // What was confirmed before is gone.
  data_.progress = {Epoch{history}, 0, false};
}

// Others of the shard have its data, and memory may be too small for two copies.
bool Replication::OnLoading(const RdbHead& head) {
  if (head.shard_id.empty() || head.shard_id != cluster_.MyShardId()) return false;
  GiveUpData(head.history);
  Report();
  return true;
}

void Replication::OnLoaded(const RdbHead& head, std::string_view stream_id, uint64_t offset) {
  if (data_.progress.synced) GiveUpData(head.history);
  server_.persistence().log().Restart();
  data_.progress.history = Epoch{head.history};
  data_.Replace(stream_id, offset);
  Report();
  cluster_.ReportDataPresent();
}

void Replication::OnContinued(const ReplicationReplica::Continuation& continuation) {
  data_.Continue(continuation.stream_id, Epoch{continuation.history}, continuation.history_start);
  Report();
}

void Replication::OnApplied(std::string_view bytes) {
  data_.Advance(bytes, static_cast<size_t>(server_.config().repl_backlog_size));
}

void Replication::OnLinkDown() {
  if (reported_.linked_to) Report();
}

// --- Reports ---

void Replication::Report() {
  clusterkit::ReplicationStatus status;
  status.progress = data_.progress;
  if (is_replica()) {
    if (replica_side_.connected()) status.linked_to = primary_id_;
    const std::optional<int64_t> heard_ms = replica_side_.heard_ms();
    status.since_last_io =
        heard_ms.has_value() ? absl::Milliseconds(NowMs() - *heard_ms) : absl::InfiniteDuration();
  }
  if (!is_replica()) status.obeys_pause = obeyed_pause_;
  status.copy = data_.copy;  // Also without safe writes: there may have been some.
  reports_safe_writes_ = server_.config().safe_writes_in_force() != SafeWritesMode::kNo;
  if (reports_safe_writes_ && !is_replica()) safe_writes_.Report(status);
  reported_ = status;
  reported_at_ms_ = NowMs();
  cluster_.ReportReplication(status);
}

bool Replication::HastenSafeWrites() {
  if (is_replica() || obeyed_pause_ != 0 || !safe_writes_.any_waits()) return false;
  static constexpr std::string_view kGetAck[] = {"REPLCONF", "GETACK", "*"};
  primary_side_.Append(kGetAck);
  FlushStream();
  return true;
}

void Replication::ObeyPause(uint64_t number) {
  if (number == obeyed_pause_) return;
  obeyed_pause_ = number;
  FlushStream();
  Report();
}

void Replication::OnCopiesChanged(const clusterkit::ClusterView& view) {
  if (!safe_writes_.Follow(view)) return;
  if (is_replica()) {
    replica_side_.Confirm();  // Under the term that this node knows now.
  } else {
    Report();
    primary_side_.RequestAcks();  // Copies enter when they have all from before.
  }
}

void Replication::OnTurn() {
  replica_side_.OnTurn();
  primary_side_.OnTurn();
  if (hurries_ && is_replica()) ReportIfDue();
  if (at_rest_ && !AtRest()) StartCron();
}

bool Replication::AtRest() const {
  if (hurries_ || obeyed_pause_ != 0 || !waits_.empty() || !safe_writes_.at_rest()) return false;
  if (!(data_.progress == reported_.progress)) return false;
  if (is_replica()) return replica_side_.connected() && reported_.linked_to.has_value();
  const auto& replicas = primary_side_.replicas();
  return !withheld_ && std::all_of(replicas.begin(), replicas.end(), [](const auto& replica) {
    return replica.state == ReplicationPrimary::State::kOnline;
  });
}

void Replication::StartCron() {
  at_rest_ = AtRest();
  cron_.Start(at_rest_ ? MsToNextSecond(server_.loop()) : kCronMs, 0);
}

void Replication::ReportIfDue() {
  clusterkit::ReplicationStatus safe;
  if (!is_replica() && reports_safe_writes_) safe_writes_.Report(safe);
  const bool has_safe_writes = server_.config().safe_writes_in_force() != SafeWritesMode::kNo;
  const bool changed =
      has_safe_writes != reports_safe_writes_ || !(data_.progress == reported_.progress) ||
      safe.confirmed != reported_.confirmed ||
      safe.safe_write_waits != reported_.safe_write_waits ||
      (is_replica() && replica_side_.connected() != reported_.linked_to.has_value());
  if (changed || (is_replica() && NowMs() - reported_at_ms_ >= kReportIntervalMs)) Report();
}

void Replication::Cron() {
  const int64_t now_ms = NowMs();
  primary_side_.Cron(now_ms);
  replica_side_.Cron(now_ms);
  waits_.Cron(now_ms);
  if (!is_replica() && safe_writes_.lacks_copies()) primary_side_.RequestAcks();
  const int64_t backlog_ttl_s = server_.config().repl_backlog_ttl;
  if (is_replica() || !primary_side_.replicas().empty() || !data_.backlog.active()) {
    backlog_used_ms_ = now_ms;
  } else if (backlog_ttl_s > 0 && (now_ms - backlog_used_ms_) / 1000 >= backlog_ttl_s) {
    data_.backlog.Stop();
  }
  if (const auto epoch = is_replica() ? std::nullopt : cluster_.ServesUnder()) OnServing(*epoch);
  ReportIfDue();
  StartCron();
}

}  // namespace kv
