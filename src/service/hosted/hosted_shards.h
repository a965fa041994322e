// The data plane of a process with many shards.

#ifndef CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_SHARDS_H_
#define CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_SHARDS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "clusterkit/service/report.h"
#include "service/hosted/hosted_shard.h"
#include "service/hosted/shard_stores.h"

namespace clusterkit {

// Runs the replicas that the record places at this node, reports them to the node, and hands each
// request to the replica of its slot. See engine/hosted/hosting.h.
class HostedShards {
 public:
  // Both arguments must outlive this object.
  HostedShards(ServiceContext& context, StateMachines& machines)
      : context_(context),
        batches_(context, links_, machines, [this] { OnDiskFree(); }),
        stores_(context, machines, [this] { UpdateSoon(); }) {}
  ~HostedShards() { links_.StopSending(); }

  static absl::Status CheckCopies(int copies);
  // Starts the host, too. The errors of Service::Start.
  absl::Status Start(Node* node, ShardControl* control, const Endpoint& listen);
  // Tells the cluster that this node takes replicas, of shards with so many copies.
  void Offer(int copies);
  void Pause(bool paused);
  void PauseCluster(bool paused);
  void OnSpace(const std::optional<StateMachines::Space>& space);
  void Yield(bool yields);
  void Tick();
  // The cluster has one shard in each process. GiveWay() then ends this object's part, and hands
  // the links to that shard.
  bool IsOutOfPlace() const;
  void GiveWay(Transport::Handler* handler);
  void Submit(Request&& request, Instant now);
  void FailRequests(const char* why);

  Service::Status status() const;
  std::vector<placement::Shard> shards() const;
  std::string Describe() const;
  void AddTo(ServiceReport& report) const;

 private:
  struct Route {
    HostedShard* replica = nullptr;
    std::optional<Endpoint> primary = {};  // At another node that has not failed.
    bool served() const { return replica != nullptr || primary.has_value(); }
  };
  static constexpr uint16_t kNoRoute = UINT16_MAX;

  const record::Content* content() const;  // Of `view_`. Null: there is no record.
  void UpdateSoon();
  void Update();
  void OpenReplicas();
  void OnDiskFree();
  void FindRoutes();
  void Report();
  const Route* RouteOf(SlotId slot) const;  // Null: requests have to wait.
  void Forward(Request&& request, const Route& route, Instant now);
  void Hold(Request request);
  void RetryHeld();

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
  std::deque<Request> held_;
  std::set<SlotId> held_slots_;
  size_t held_bytes_ = 0;
  std::optional<record::HostReport> report_;  // As the node has it. Empty: before Offer().
  bool paused_ = false, yields_ = false, update_posted_ = false;
  // What the record is to say of a pause, and until when this node asks for that.
  std::optional<std::pair<bool, Instant>> pause_wish_;
  std::optional<uint64_t> free_bytes_;
  bool wanted_coverage_ = true;  // Options::require_full_coverage before Start().
  Instant measured_at_ = Instant::InfinitePast();
  absl::Status health_;  // Of a replica that could not start.
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_SHARDS_H_
