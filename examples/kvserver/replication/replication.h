#ifndef KVSERVER_REPLICATION_REPLICATION_H_
#define KVSERVER_REPLICATION_REPLICATION_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "clusterkit/cluster_view.h"
#include "clusterkit/replication_status.h"
#include "clusterkit/types.h"
#include "kvserver/data/rdb_encoder.h"
#include "kvserver/replication/primary.h"
#include "kvserver/replication/replica.h"
#include "kvserver/replication/safe_writes.h"
#include "kvserver/replication/state.h"
#include "kvserver/replication/wait.h"
#include "kvserver/server/command_gate.h"
#include "kvserver/server/loop_handles.h"

namespace kv {

class Server;

// Asynchronous replication of the data set: which side this node is on, which data it holds, and
// what the node is told of both. Data thread only.
class Replication final : public ReplicationSink, private ReplicationReplica::Owner {
 public:
  // What replication needs of the cluster.
  class Cluster {
   public:
    virtual ~Cluster() = default;
    // To be passed to the node at once: elections are decided by it.
    virtual void ReportReplication(const clusterkit::ReplicationStatus& status) = 0;
    virtual void ReportDataPresent() = 0;
    // The client endpoint of the primary that this node follows; an empty host: not known.
    virtual clusterkit::Endpoint PrimaryAddress() = 0;
    // Empty outside of a cluster.
    virtual std::string MyId() = 0;
    virtual std::string MyShardId() = 0;
    // The config epoch under which this node, a primary, serves its slots. Empty: it does not.
    virtual std::optional<clusterkit::Epoch> ServesUnder() = 0;
    // What this primary should have is lost.
    virtual bool data_missing() = 0;
    // The term of the copies that safe writes have to reach.
    virtual clusterkit::Epoch copies_term() = 0;
  };

  Replication(Server& server, Cluster& cluster);
  ~Replication() override;

  // --- Role -----------------------------------------------------------------------------------
  // At start, the data of a snapshot of this shard, and which ones they are.
  void Adopt(const RdbHead& head);
  // At start, after any Adopt: snapshots and the append-only log describe these data from now on.
  void StartPersistence(bool adopted);
  // At start, as a primary. `has_data` is false if the data of its slots were lost, or are as old
  // as a snapshot: that is neither to change nor to spread to replicas, until the cluster lets this
  // node serve as it is.
  void StartAsPrimary(bool has_data);
  // It does: what it holds is what there is, and goes on in a history that `config_epoch` names.
  // Called with each request that this node, a primary, may serve.
  void OnServing(clusterkit::Epoch config_epoch) {
    if (withheld_) Release(config_epoch);
  }
  // Follows a primary. The data stay, to be continued by the primary's stream, or until its
  // snapshot arrives. Those of another shard are worth nothing; those of this shard are a complete,
  // if old, copy, which may still be the best there is when the primary dies first.
  void Follow(const clusterkit::NodeId& primary, bool other_shard);
  // Elected: serves at once, and goes on counting its stream in a new history.
  void Promote(uint64_t history);
  // Left its shard: an empty primary.
  void BecomeEmpty();

  bool withheld() const { return withheld_; }
  bool is_replica() const { return primary_id_.has_value(); }
  // Whether keys may be read: not while a snapshot replaces them.
  bool loading() const { return replica_side_.loading(); }
  bool link_up() const { return replica_side_.connected(); }
  const DataState& data() const { return data_; }
  clusterkit::Endpoint PrimaryAddress() const override { return cluster_.PrimaryAddress(); }
  const ReplicationPrimary& primary_side() const { return primary_side_; }
  const ReplicationReplica& replica_side() const { return replica_side_; }

  // --- Commands -------------------------------------------------------------------------------
  // The error that refuses PSYNC, or empty: then the client is a replica from now on.
  std::string_view Attach(Client& client, const ReplicationPrimary::Position& position);
  ReplicationPrimary::Announcement& AnnouncementOf(ClientId id) {
    return primary_side_.AnnouncementOf(id);
  }
  void OnAck(ClientId id, uint64_t offset, const clusterkit::CopyId& copy, clusterkit::Epoch term);
  void Wait(Client& client, int64_t replicas, int64_t timeout_ms);
  // For the head of a snapshot; nothing while the data are incomplete.
  std::optional<RdbHead> Describe() const;
  bool EnoughGoodReplicas(const Client& client, const CommandSpec& spec) const override;
  std::string_view ReadRefusal(bool has_keys) const override;
  bool MustBeSafe(const Client& client, const CommandSpec& spec) const override;
  SafeWrites& safe_writes() { return safe_writes_; }
  const SafeWrites& safe_writes() const { return safe_writes_; }
  // At the start, and at the end when a snapshot of all data was written.
  void TakeUpCopy(uint64_t number) { data_.copy = number; }

  // Before this primary ends. Asks the replicas what they have, and returns the offset that they
  // should have.
  uint64_t AskReplicas();
  bool ReplicasHave(uint64_t offset) const { return primary_side_.AllAcked(offset); }

  // --- Handover -------------------------------------------------------------------------------
  // Asks the replicas to confirm the safe writes that wait, although the stream is paused. Returns
  // false if none waits.
  bool HastenSafeWrites();
  // Of a primary: changes have stopped because of this pause, or go on (0).
  void ObeyPause(uint64_t number);
  // The cluster says anew which copies a safe write has to reach.
  void OnCopiesChanged(const clusterkit::ClusterView& view);
  // Of a replica: it is to reach its primary's last offset; each step there is reported at once.
  void Hurry(bool on) { hurries_ = on; }

  // --- Stream ---------------------------------------------------------------------------------
  void Propagate(Args args) override;
  uint64_t offset() const override { return data_.progress.offset; }
  // Before any reply that acknowledges a change.
  void FlushStream() { primary_side_.Flush(); }

 private:
  void Release(clusterkit::Epoch history);
  void Report();
  void ReportIfDue();
  void Cron();
  // Nothing happens but that the other side is heard once in a while.
  bool AtRest() const;
  void StartCron();

  // The data are gone, or about to go.
  void GiveUpData(uint64_t history);

  // ReplicationReplica::Owner.
  std::string PrimaryId() override;
  bool OnLoading(const RdbHead& head) override;
  void OnLoaded(const RdbHead& head, std::string_view stream_id, uint64_t offset) override;
  void OnContinued(const ReplicationReplica::Continuation& continuation) override;
  std::pair<std::string, std::string> CopyWords() override;
  void OnApplied(std::string_view bytes) override;
  void OnDiverged() override { data_.ForgetStream(); }
  void OnTurn();
  void OnLinkDown() override;

  Server& server_;
  Cluster& cluster_;
  DataState data_;
  std::optional<clusterkit::NodeId> primary_id_;  // of a replica
  ReplicationPrimary primary_side_;
  ReplicationReplica replica_side_;
  WaitList waits_;
  SafeWrites safe_writes_;
  bool withheld_ = false;  // of a primary: see StartAsPrimary
  uint64_t obeyed_pause_ = 0;
  bool hurries_ = false;
  clusterkit::ReplicationStatus reported_;
  int64_t reported_at_ms_ = 0;
  bool reports_safe_writes_ = false;
  int64_t backlog_used_ms_ = NowMs();  // when it was last of use
  bool at_rest_ = false;         // the cron waits for the next second
  LoopTimer cron_;
  LoopTurnHook turn_;
};

}  // namespace kv

#endif  // KVSERVER_REPLICATION_REPLICATION_H_
