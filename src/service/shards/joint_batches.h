// The batches of all shards of a process, which run together.

#ifndef CLUSTERKIT_SERVICE_SHARDS_JOINT_BATCHES_H_
#define CLUSTERKIT_SERVICE_SHARDS_JOINT_BATCHES_H_

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "clusterkit/service/state_machine.h"
#include "service/context.h"
#include "service/replication/shard_replica.h"
#include "service/shards/shared_links.h"

namespace clusterkit {

// The shards with work share one turn of the loop, one frame to each peer, and one sync if their
// state machines have one thread for that.
//
// With StateMachines::ApplyThreads above 1, their state machines execute at the same time. Only
// ShardReplica::Execute runs on other threads, and the loop's thread does nothing else until all of
// them have ended. That step shares nothing between shards but the clocks and an atomic
// maximum, so it needs no lock, and no result depends on which thread was first.
class JointBatches {
 public:
  struct Sync {
    std::shared_ptr<StateMachine> machine;  // Its replica may be closed during the sync.
    absl::AnyInvocable<void()> work, then;
  };

  // `context` and `links` outlive this. `on_disk_free` hears that disk_busy() has become false.
  JointBatches(ServiceContext& context, SharedLinks& links, const StateMachines& machines,
               std::function<void()> on_disk_free)
      : context_(context),
        links_(links),
        parallel_(machines.ApplyThreads() > 1),
        share_syncs_(machines.SyncThreads() <= 1),
        on_disk_free_(std::move(on_disk_free)) {}

  // The shard takes part in the next batch, unless it ends before.
  void Add(std::weak_ptr<ShardReplica> shard);
  bool parallel() const { return parallel_; }
  LoopPass& pass() { return pass_; }

  // As Service::Ports::run_aside, for a sync that begins within a batch.
  void AwaitDisk(Sync sync);
  // A sync that began now would wait for the running one, and miss the entries that come meanwhile.
  bool disk_busy() const { return disk_busy_; }

 private:
  void Run();
  void Execute(const std::vector<std::weak_ptr<ShardReplica>>& shards);
  void StartSyncs();

  ServiceContext& context_;
  SharedLinks& links_;
  const bool parallel_, share_syncs_;
  const std::function<void()> on_disk_free_;
  std::vector<std::weak_ptr<ShardReplica>> due_;
  LoopPass pass_;
  std::vector<Sync> syncs_;  // Of the running batch.
  bool disk_busy_ = false;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SHARDS_JOINT_BATCHES_H_
