// The data plane of a process with one shard, and perhaps a guest.

#ifndef CLUSTERKIT_SRC_SERVICE_SINGLE_SINGLE_SHARD_H_
#define CLUSTERKIT_SRC_SERVICE_SINGLE_SINGLE_SHARD_H_

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "node/bootstrap/seed_joining.h"
#include "service/data_plane.h"
#include "service/single/guest_keeper.h"
#include "service/single/joining.h"
#include "service/single/node_control.h"

namespace clusterkit {

class SingleShard final : public DataPlane, private NodeControl {
 public:
  // All arguments must outlive this object. `seeds` has a value from OnSeeds() on.
  SingleShard(ServiceContext& context, StateMachine* machine,
              const std::optional<SeedJoining>& seeds)
      : context_(context), seeds_(seeds), machine_(machine), shard_(context, machine) {}

  absl::Status Start(Node* node, const Endpoint& listen) override {
    Attach(node);
    return shard_.Start(node, this, listen);
  }
  // Starts in a process that listens already. The result is to hear what the transport says.
  absl::StatusOr<Transport::Handler*> TakeOver();
  bool JoinFounders(std::vector<Endpoint> founders, int copies) override;
  void OnSeeds(int copies) override;
  void Tick(bool left) override;
  void OnEvent(const Event& event) override;
  void Submit(Request&& request, Instant now) override;
  void FailRequests(const char* why) override;
  absl::Status MoveSlots(const SlotSet& slots, const NodeId& to) override;
  absl::Status CancelMove() override;
  absl::StatusOr<SlotSet> TakeBackSlots() override;
  Service::Status status() const override;
  void AddTo(ServiceReport& report) const override;

 private:
  // This node stands for the place of a failed primary that it has never copied from.
  struct Rescue {
    Epoch term;
    uint64_t copy = 0;
    Instant next_try;
    bool stands = false, refused = false;
  };

  void ReportReplication(const ReplicationStatus& status) override;
  void WatchPrimary();
  ShardReplica* guest() const { return keeper_ ? keeper_->replica() : nullptr; }
  template <typename Call>
  auto Move(Call call) {
    if (guest() == nullptr || !guest()->status().leads) return shard_.Move(call);
    return EitherMove(shard_.Move(call), guest()->Move(call));
  }

  ServiceContext& context_;
  const std::optional<SeedJoining>& seeds_;
  const StateMachine* machine_;
  ShardReplica shard_;
  std::optional<Joining> joining_;
  std::optional<Rescue> rescue_;
  std::optional<GuestKeeper> keeper_;  // Once the node looks for its cluster.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_SINGLE_SINGLE_SHARD_H_
