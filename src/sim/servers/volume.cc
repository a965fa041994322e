#include "sim/servers/volume.h"

#include <string>
#include <utility>
#include <vector>

#include "sim/ballast.h"

namespace clusterkit::sim {
namespace {

struct Unopened final : StateMachine {
  explicit Unopened(absl::Status why) : why(std::move(why)) {}
  absl::StatusOr<std::string> Apply(const Change& /*record*/) override { return why; }
  absl::StatusOr<std::string> Read(SlotId /*slot*/, std::string_view /*query*/) override {
    return why;
  }
  Pieces Copy(SlotId /*slot*/) override {
    return [why = why]() -> absl::StatusOr<std::string> { return why; };
  }
  absl::Status Restore(const Change& /*piece*/, bool /*first*/) override { return why; }

  const absl::Status why;
};

// A state machine that keeps alive what it refers to.
template <typename Machine>
struct Owning final : private std::shared_ptr<void>, Machine {
  template <typename... Arguments>
  explicit Owning(std::shared_ptr<void> owned, Arguments... arguments)
      : std::shared_ptr<void>(std::move(owned)), Machine(std::move(arguments)...) {}
};

}  // namespace

std::unique_ptr<StateMachine> OpenFresh(const MakeMachines& make, const ShardId& shard) {
  const std::shared_ptr<StateMachines> machines = make ? make() : nullptr;
  absl::StatusOr<std::unique_ptr<StateMachine>> machine = nullptr;
  if (machines != nullptr) machine = machines->Open(shard);
  if (!machine.ok()) return std::make_unique<Unopened>(machine.status());
  if (*machine == nullptr)
    return std::make_unique<Unopened>(absl::InternalError("there is no state machine"));
  return std::make_unique<Owning<WithBallast>>(machines, *std::move(machine));
}

absl::StatusOr<std::unique_ptr<StateMachine>> Volume::Open(const ShardId& shard) {
  if (full) return absl::ResourceExhaustedError("the disk is full");
  const auto fresh = [make = make_, shard] { return OpenFresh(make, shard); };
  std::shared_ptr<StateMachine> machine;
  if (!on_disk_) {
    machine = fresh();
  } else if (const auto stored = shards.find(shard); stored != shards.end()) {
    stored->second->Restart(rng_);
    machine = stored->second;
  } else {
    machine = shards[shard] =
        std::make_shared<MachineOnDisk>(fresh, /*keeps_log=*/rng_.Chance(700));
  }
  opened_[shard] = machine;
  auto faulty = std::make_unique<Owning<FaultyMachine>>(machine, machine.get(), &faults_);
  faulty->on_apply = on_apply;
  return std::unique_ptr<StateMachine>(std::move(faulty));
}

absl::StatusOr<std::vector<ShardId>> Volume::Stored() {
  std::vector<ShardId> ids;
  ids.reserve(shards.size());
  for (const auto& [id, disk] : shards) ids.push_back(id);
  return ids;
}

absl::Status Volume::Erase(const ShardId& shard) {
  shards.erase(shard);
  return absl::OkStatus();
}

std::shared_ptr<StateMachine> Volume::Opened(const ShardId& shard) const {
  const auto found = opened_.find(shard);
  return found == opened_.end() ? nullptr : found->second.lock();
}

void Volume::TakeSnapshot() {
  snapshot_ = shards;
  for (const auto& [id, disk] : shards) disk->TakeSnapshot();
}

void Volume::RollBack() {
  shards = snapshot_;
  for (const auto& [id, disk] : shards) disk->RollBack();
}

}  // namespace clusterkit::sim
