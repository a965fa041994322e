// A guest while it runs: its node, its replica, and how it enters and leaves its shard.

#ifndef CLUSTERKIT_SRC_SERVICE_SINGLE_GUEST_H_
#define CLUSTERKIT_SRC_SERVICE_SINGLE_GUEST_H_

#include <memory>
#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "service/context.h"
#include "service/replication/shard_replica.h"
#include "service/single/guest_ports.h"
#include "service/single/node_control.h"

namespace clusterkit {

class Guest final : private Observer, private NodeControl {
 public:
  enum class End : uint8_t {
    kLeft,     // The cluster needs its data no more.
    kStopped,  // Its host stops.
    kFailed,   // Its state machine or its state file is of no use.
  };

  // `process` outlives this. `shard` is the one to join, and empty for a guest that resumes.
  Guest(ServiceContext& process, std::unique_ptr<GuestPorts::Wiring> wiring,
        std::shared_ptr<StateMachine> machine, const std::optional<ShardId>& shard);

  // The errors of Node::Start and Service::Start.
  absl::Status Start();
  // `copies`: as in GuestPolicy.
  void Tick(int copies);

  std::shared_ptr<const ClusterView> view() const { return node_->view(); }
  ShardReplica& replica() { return replica_; }
  // Destroy the guest when this has a value.
  const std::optional<End>& end() const { return end_; }

 private:
  void OnEvent(const Event& event, Instant now) override;
  void OnWarning(std::string_view text) override;
  void OnRecordEvent(const RecordEvent& event, Instant now) override;

  Service::Ports OwnPorts();
  Options OwnOptions() const;
  void FollowOptions();
  void FindCluster(const ClusterView& own, const ClusterView& hosts);
  // Returns false if the guest has no shard to join.
  bool JoinShard(const ClusterView& own);
  void LeaveIfSurplus(const ClusterView& own, int copies);
  void Leave();

  ServiceContext& process_;
  const std::unique_ptr<GuestPorts::Wiring> wiring_;
  const std::shared_ptr<StateMachine> machine_;
  std::optional<ShardId> to_join_;
  const Instant began_;
  Instant next_meet_ = Instant::InfinitePast(), next_order_ = Instant::InfinitePast();
  Instant needed_at_, at_home_at_, healthy_at_;  // When that was last so.
  std::optional<Departure> departing_;
  std::optional<End> end_;
  ServiceContext context_;
  ShardReplica replica_{context_, machine_.get()};
  std::unique_ptr<Node> own_node_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_SINGLE_GUEST_H_
