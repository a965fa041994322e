// The data plane of a process: the replicas that it hosts.

#ifndef CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_SHARDS_H_
#define CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_SHARDS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "clusterkit/service/report.h"
#include "engine/health/idle_probe.h"
#include "service/hosted/hosted_shard.h"
#include "service/hosted/node_report.h"
#include "service/hosted/shard_stores.h"
#include "service/requests/held_requests.h"

namespace clusterkit {

// Runs the replicas that the metadata places at this node, reports them to the node, and hands each
// request to the replica of its slot. See engine/hosted/hosting.h.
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

  const record::Content* content() const;  // Of `view_`. Null: there is no cluster metadata.
  void UpdateSoon();
  void Update();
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
  std::vector<NodeId> wanted_;  // The replicas that this node is to host, by that version:
  record::VersionPtr wanted_by_;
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

#endif  // CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_SHARDS_H_
