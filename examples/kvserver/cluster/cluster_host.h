#ifndef KVSERVER_CLUSTER_CLUSTER_HOST_H_
#define KVSERVER_CLUSTER_CLUSTER_HOST_H_

#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/http/endpoint.h"
#include "clusterkit/node.h"
#include "clusterkit/observer.h"
#include "clusterkit/redis/bus_dialect.h"
#include "clusterkit/routing.h"
#include "clusterkit/uv/uv.h"
#include "clusterkit/wire/protobuf_codec.h"
#include "kvserver/cluster/cluster_mode.h"
#include "kvserver/cluster/message_links.h"
#include "kvserver/cluster/report.h"
#include "kvserver/cluster/slot_jobs.h"
#include "kvserver/cluster/slot_run.h"
#include "kvserver/cluster/slot_sender.h"
#include "kvserver/replication/replication.h"
#include "kvserver/server/command_gate.h"
#include "kvserver/server/config.h"
#include "kvserver/server/loop_handles.h"

namespace kv {

class Server;

// Joins the data thread with a clusterkit::Node. Who embeds the library does what this class and
// no other of kvserver does. (gate.cc has what happens to each request.)
//
// The node lives on a thread of its own, so that a slow command does not make this process look
// dead to its peers. Between the two threads there are four paths:
//   view        node -> data     the published ClusterView, read for every request
//   commands    data -> node     Ask(): posted there, answered back, the client waits meanwhile
//   reports     data -> node     replication progress, liveness, whether the data are here
//   events      node -> data     role changes, lost slots
// Published messages take none of them: they go from data thread to data thread. Only in a cluster
// with redis-servers they travel on the bus.
class ClusterHost final : public CommandGate,
                          private MessageRelay,
                          private clusterkit::Observer,
                          private Replication::Cluster {
 public:
  // Starts the node and plugs into the server. The error is one line for the log; nothing was
  // overwritten then, and nothing keeps running.
  static absl::StatusOr<std::unique_ptr<ClusterHost>> Start(Server& server);
  // After Server::Run. The server must still exist.
  ~ClusterHost() override;

  // --- For commands, on the data thread ------------------------------------------------------
  const clusterkit::ClusterView& view() { return views_->Get(); }
  Replication& replication() { return replication_; }
  Server& server() { return server_; }
  // The client endpoint of the primary that this node follows; an empty host: not known.
  clusterkit::Endpoint PrimaryAddress() override;
  std::string MyId() override { return view().self().id.ToHex(); }
  std::string MyShardId() override { return view().self().shard.ToHex(); }

  // Runs `work` with the node on its thread, and, once what it did is saved and published, what
  // it returns on this thread to write the reply. The client waits, its other requests behind it.
  using Answer = absl::AnyInvocable<void(ReplyWriter&)>;
  // `shown`: whether a view shows what was asked for. If given, the reply does not wait for the
  // disk.
  using Shown = absl::AnyInvocable<bool(const clusterkit::ClusterView&)>;
  void Ask(Client& client, absl::AnyInvocable<Answer(clusterkit::Node&) &&> work,
           Shown shown = nullptr);
  // Runs `work` with the node on its thread, before whatever is asked later, and nobody waits.
  // Returns false and does nothing while kMostTold such calls are under way.
  static constexpr int kMostTold = 64;
  bool Tell(absl::AnyInvocable<void(clusterkit::Node&) &&> work);
  // Saves the state file, changed or not, and then replies.
  void SaveState(Client& client);
  // For what only prints what the node knows; this does not wait for the disk.
  void AskReport(Client& client,
                 absl::AnyInvocable<void(const ClusterReport&, ReplyWriter&)> write);

  // --- For slots that a tool moves -------------------------------------------------------------
  SlotRun& slot_run() { return slot_run_; }
  // As Ask, which would end the run.
  void AskAmidRun(Client& client, absl::AnyInvocable<Answer(clusterkit::Node&) &&> work,
                  Shown shown = nullptr);
  void Post(absl::AnyInvocable<void(clusterkit::Node&) &&> work);  // From any thread.
  // This primary is about to be without its lease for a moment. Its clients are to wait.
  void ExpectLease();

  // --- For slots that move by themselves -----------------------------------------------------
  void ReportSlotsTransferred(uint64_t number, const clusterkit::SlotSet& slots);
  // The config epoch under which this node may change what it holds. Empty: it may not.
  std::optional<clusterkit::Epoch> ServesUnder() override {
    if (!clusterkit::MayAcknowledge(view(), Now())) return std::nullopt;
    return view().self().config_epoch;
  }
  SlotJobs& slot_jobs() { return slot_jobs_; }  // On the node's thread.

  // --- For monitors, on a thread of their own ------------------------------------------------
  // What the node knows; empty if it does not answer in time.
  std::optional<ClusterReport> TakeReport(std::chrono::milliseconds at_most);
  const clusterkit::http::EventRing& events() const { return events_; }

  // --- CommandGate ---------------------------------------------------------------------------
  GateVerdict Admit(const GateQuery& query, std::string* refusal) override;
  Acknowledgement MayAcknowledge(const Client& client) override;

 private:
  explicit ClusterHost(Server& server);

  // On the node's thread.
  absl::Status StartNode(const Config& config);
  bool OwnSnapshot() const;
  void OnStampedEvent(const clusterkit::StampedEvent& stamped, clusterkit::Instant now) override;
  void OnWarning(std::string_view text) override;
  void OnRecordEvent(const clusterkit::RecordEvent& event, clusterkit::Instant now) override;
  void Act(const clusterkit::Event& event);
  // As Post, but only when a SlotRun that has ended has taken effect.
  void PostInTurn(absl::AnyInvocable<void(clusterkit::Node&) &&> work);
  void PostAnswer(ClientId id, Answer answer);

  // On the data thread.
  void JoinData();
  void OnOwnRole(const clusterkit::RoleChanged& event);
  void OnMarksClosed(const clusterkit::SlotSet& slots);
  void OnSlotsRebound(const std::vector<clusterkit::SlotRebind>& changes);
  void OnWritePause(const clusterkit::WritePauseChanged& event);
  void ReportPause();
  void ReportAlive();
  void Leave(std::function<void()> done);
  void Drain(int64_t until_ms, uint64_t requests_before);
  void AwaitReplicas(uint64_t offset, int64_t until_ms, std::function<void()> done);
  void DropLostKeys();
  void FollowView();
  // Where a shard channel is served: by its slot's owner and the owner's replicas. It has no data,
  // so that it needs no lease.
  static clusterkit::RouteDecision RouteMessage(const clusterkit::ClusterView& view,
                                                clusterkit::SlotId slot, bool asking);
  clusterkit::RouteDecision RouteMessages(const GateQuery& query);
  GateVerdict Verdict(clusterkit::RouteDecision decision, std::string* refusal);
  bool LapsedForNow(const GateQuery& query, const clusterkit::RouteDecision& decision) const;
  bool AwaitsFirstLease(const clusterkit::RouteDecision& decision);
  GateVerdict HoldBriefly();
  GateVerdict AwaitSafeWrites(const Client& client, std::string* refusal);
  void FollowMode();
  void OnDirective(std::string_view directive);
  clusterkit::Instant Now() const { return loop_.Now(); }

  // MessageRelay.
  void Relay(ChannelKind kind, std::string_view channel, std::string_view message) override;
  // On the node's thread.
  void OnRedisMessage(const clusterkit::redis::BusDialect::Message& message);

  // Replication::Cluster.
  void ReportReplication(const clusterkit::ReplicationStatus& status) override;
  void ReportDataPresent() override;
  bool data_missing() override { return view().data_missing(); }
  clusterkit::Epoch copies_term() override { return view().copies().term; }

  Server& server_;

  // The node's thread, and what lives on it.
  clusterkit::uv::LoopThread thread_;
  clusterkit::uv::Loop& loop_;
  clusterkit::ProtobufCodec codec_;
  std::unique_ptr<clusterkit::redis::BusDialect> redis_bus_;  // null: the nodes speak by codec_
  std::unique_ptr<clusterkit::StateStore> store_;
  std::unique_ptr<clusterkit::uv::Transport> transport_;
  std::unique_ptr<clusterkit::Node> node_;
  SlotJobs slot_jobs_;
  std::string awaited_;  // What GoOnIfAllCopiesAreLost has said last.

  clusterkit::http::EventRing events_;
  std::atomic<int> told_ = 0;  // See Tell().

  // The data thread's part.
  uint64_t kept_copy_ = 0;  // the number of a copy that outlasted a restart; 0: none did
  std::optional<clusterkit::ViewReader> views_;
  Replication replication_;
  MessageLinks message_links_;
  SlotSender slot_sender_;
  SlotRun slot_run_;
  ClusterMode mode_;
  int64_t next_recovery_ms_ = 0;
  std::optional<clusterkit::Instant> unsafe_since_;  // See AwaitSafeWrites().
  clusterkit::Instant lease_due_;                    // See ExpectLease().
  std::optional<uint64_t>
      followed_view_;  // the one that links, shard channels and waiting clients accord with
  std::deque<clusterkit::SlotId> lost_slots_;
  uint64_t write_pause_ = 0;  // Number of the one under way.
  clusterkit::Instant first_lease_due_;  // See AwaitsFirstLease().
  bool looks_again_ = false;
  std::function<void()> left_;
  LoopTimer alive_timer_;
  LoopTimer lost_slots_timer_;
};

}  // namespace kv

#endif  // KVSERVER_CLUSTER_CLUSTER_HOST_H_
