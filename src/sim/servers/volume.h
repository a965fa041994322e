// The data disk of a simulated server.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_VOLUME_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_VOLUME_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "clusterkit/random.h"
#include "clusterkit/service/state_machine.h"
#include "sim/machine_on_disk.h"
#include "sim/service_faults.h"

namespace clusterkit::sim {

// Returns state machines that have stored nothing.
using MakeMachines = std::function<std::unique_ptr<StateMachines>()>;

// A new state machine of a shard, which also takes ballast. If none can be opened, each call of the
// result returns the error.
std::unique_ptr<StateMachine> OpenFresh(const MakeMachines& make, const ShardId& shard);

// Outlives the processes of its machine. A process that opens a shard again finds what was synced,
// and a random part of the later changes.
class Volume final : public StateMachines {
 public:
  // `faults` outlives this. Unless the data is `on_disk`, each process begins without any.
  Volume(MakeMachines make, bool on_disk, const ServiceFaults& faults, uint64_t seed)
      : make_(std::move(make)), on_disk_(on_disk), faults_(faults), rng_(seed) {}

  absl::StatusOr<std::unique_ptr<StateMachine>> Open(const ShardId& shard) override;
  absl::StatusOr<std::vector<ShardId>> Stored() override;
  absl::Status Erase(const ShardId& shard) override;
  int SyncThreads() const override { return sync_threads; }
  int ApplyThreads() const override { return apply_threads; }
  std::optional<Space> space() const override {
    constexpr uint64_t kTotal = uint64_t{1} << 40;
    return Space{faults_.disk_full ? 0 : kTotal, kTotal};
  }

  // The state machine of a shard that a process has open, or null.
  std::shared_ptr<StateMachine> Opened(const ShardId& shard) const;
  void TakeSnapshot();
  // REQUIRES: no process runs, and there is a snapshot.
  void RollBack();
  void Wipe() { shards.clear(); }

  std::map<ShardId, std::shared_ptr<MachineOnDisk>> shards;
  bool full = false;  // No shard can be opened.
  int sync_threads = 32, apply_threads = 1;
  std::function<void(absl::Time)> on_apply;  // See FaultyMachine.

 private:
  const MakeMachines make_;
  const bool on_disk_;
  const ServiceFaults& faults_;
  Rng rng_;
  std::map<ShardId, std::weak_ptr<StateMachine>> opened_;
  std::map<ShardId, std::shared_ptr<MachineOnDisk>> snapshot_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_VOLUME_H_
