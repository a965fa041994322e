// A replicated service: a state machine whose slots are divided into shards, with several copies of
// each.
//
// Replication is primary-backup with in-sync replicas, as in Kafka. The primary of a shard appends
// each write to its log and sends it to the replicas. The write is committed when all copies of the
// in-sync set have it. The copies hold no elections: the cluster metadata names each shard's
// primary and in-sync set, and only the controller changes those.
//
// This folder joins the two sides. HostedShards opens the copies that the metadata places at this
// node, gives each its role, and hands each request to the copy of its slot. The copies' progress
// goes back to the controller in the node's report.

#ifndef CLUSTERKIT_SERVICE_SHARDS_HOSTED_SHARDS_H_
#define CLUSTERKIT_SERVICE_SHARDS_HOSTED_SHARDS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "clusterkit/service/report.h"
#include "health/idle_probe.h"
#include "metadata/host_report.h"
#include "service/context.h"
#include "service/requests/held_requests.h"
#include "service/shards/hosted_shard.h"
#include "service/shards/shard_stores.h"

namespace clusterkit {

// What a node of a service tells the controller of itself and of its replicas.
//
// Thread-compatible. Nothing reaches the node before Send().
class NodeReport {
 public:
  explicit NodeReport(ServiceContext& context) : context_(context) {}  // Outlives this.

  // Tells at once that this node takes replicas, of shards with so many copies.
  void Offer(int copies);
  void Pause(bool paused) { paused_ = paused; }
  void PauseCluster(bool paused);
  // Call it regularly. `content`: of the metadata, or null.
  void FollowPause(const metadata::Content* content);
  void Yield(bool yields) { yields_ = yields; }
  void OnSpace(const StateMachines::Space& space);
  // Tells the process's LagScores, and the log, which nodes are on probation.
  void FollowSlowNodes(const metadata::Content& content);
  // Tells the node, if there is news.
  void Send(std::vector<metadata::ReplicaReport> replicas);

  // As the node has it. Empty: before Offer().
  const std::optional<metadata::HostReport>& sent() const { return sent_; }
  bool paused() const { return paused_; }
  bool yields() const { return yields_; }

 private:
  ServiceContext& context_;
  std::optional<metadata::HostReport> sent_;
  bool paused_ = false, yields_ = false;
  // What the metadata is to say of a pause, and until when this node asks for that.
  std::optional<std::pair<bool, Instant>> pause_request_;
  std::optional<uint64_t> free_bytes_;
};

// Runs the replicas that the metadata places at this node, reports them to the node, and hands each
// request to the replica of its slot. See metadata/hosting.h.
class HostedShards final {
 public:
  // Both arguments must outlive this object.
  HostedShards(ServiceContext& context, StateMachines& machines)
      : context_(context),
        batches_(context, links_, machines, [this] { OnDiskFree(); }),
        stores_(context, machines, [this] { UpdateSoon(); }) {}
  ~HostedShards() { links_.StopSending(); }

  // See Service for the functions that have no comment. This one starts the context, too.
  absl::Status Start(Node* node, const Endpoint& listen);
  absl::Status CheckCopies(int copies) const;
  // Tells the cluster that this node takes replicas, of shards with so many copies.
  void OnSeeds(int copies);
  void Tick();
  void OnSpace(const StateMachines::Space& space) { report_.OnSpace(space); }
  void Submit(Request&& request, Instant now);
  void FailRequests(const char* why);
  void PausePlacement(bool paused);
  void PauseCluster(bool paused);
  void YieldPrimaries(bool yields);
  Service::Status status() const;
  void AddTo(ServiceReport& report) const;
  std::vector<placement::Shard> shards() const;
  std::string DescribeShards() const;

 private:
  struct Route {
    HostedShard* hosted = nullptr;
    std::optional<Endpoint> primary = {};  // At another node that has not failed.
    bool served() const { return hosted != nullptr || primary.has_value(); }
  };
  static constexpr uint16_t kNoRoute = UINT16_MAX;

  const metadata::Content* content() const;  // Of `view_`. Null: there is no cluster metadata.
  void UpdateSoon();
  void Update();
  void HearSuspects(const ClusterView* before);  // Null: this is the first view.
  void OpenReplicas();
  void OnDiskFree();
  void ProbeCopies();
  void FindRoutes();
  void Report();
  const Route* RouteOf(SlotId slot) const;  // Null: requests have to wait.
  bool KnowsElderCluster() const;
  void Forward(Request&& request, const Route& route, Instant now);

  void RetryHeld();
  void RefuseHeld(Instant due, const char* why);

  ServiceContext& context_;
  SharedLinks links_{context_};
  JointBatches batches_;
  ShardStores stores_;
  Replies replies_{context_};
  std::shared_ptr<const ClusterView> view_;  // That the replicas go by.
  std::map<ShardId, std::unique_ptr<HostedShard>> replicas_;
  std::vector<ShardId> wanted_;  // The shards that this node is to host, by that version:
  metadata::VersionPtr wanted_by_;
  std::vector<Route> routes_;
  std::vector<uint16_t> route_of_ = std::vector<uint16_t>(kSlotCount, kNoRoute);  // By slot.
  HeldRequests held_;  // For shards that have no replica here, and no living primary.
  NodeReport report_{context_};
  health::IdleProbe probe_;
  uint64_t ticks_ = 0;
  bool update_posted_ = false;
  Instant measured_at_ = Instant::InfinitePast();
  absl::Status health_;  // Of a replica that could not start.
  // Posted updates hold it weakly, so they lapse after the destructor.
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SHARDS_HOSTED_SHARDS_H_
