#include "service/shards/joint_batches.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

namespace clusterkit {

void JointBatches::Add(std::weak_ptr<ShardReplica> shard) {
  due_.push_back(std::move(shard));
  if (due_.size() > 1) return;
  context_.ports().post([this, alive = std::weak_ptr<bool>(alive_)] {
    if (!alive.expired()) Run();
  });
}

void JointBatches::Run() {
  std::vector<std::weak_ptr<ShardReplica>> shards = std::exchange(due_, {});
  due_.reserve(shards.size());
  const bool crowded = pass_.Over(context_.Now());
  if (crowded) {
    std::ranges::stable_sort(shards, {}, [](const std::weak_ptr<ShardReplica>& shard) {
      return shard.expired() ? Instant::InfiniteFuture() : shard.lock()->last_turn();
    });
  }
  pass_.End();
  const auto for_each = [&shards](void (ShardReplica::*step)()) {
    for (const std::weak_ptr<ShardReplica>& shard : shards) {
      if (ShardReplica* replica = shard.lock().get()) (replica->*step)();
    }
  };
  links_.SendAfter([&] {
    for_each(&ShardReplica::BeginBatch);
    if (const auto first = shards.front().lock(); crowded && first) first->SeizeTurn();
    if (parallel_) Execute(shards);
    for_each(&ShardReplica::EndBatch);
  });
  // After a long batch, ticks and new requests leave the turns to the shards that have waited.
  if (!pass_.Over(context_.Now())) pass_.End();
  StartSyncs();
  for_each(&ShardReplica::Answer);
}

void JointBatches::Execute(const std::vector<std::weak_ptr<ShardReplica>>& shards) {
  std::vector<ShardReplica*> busy;
  for (const std::weak_ptr<ShardReplica>& shard : shards) {
    ShardReplica* replica = shard.lock().get();
    if (replica != nullptr && replica->MustExecute()) busy.push_back(replica);
  }
  if (busy.size() > 1 && context_.ports().run_together && !context_.process().harmful.isolates()) {
    return context_.ports().run_together(busy.size(), [&busy](size_t i) { busy[i]->Execute(); });
  }
  for (ShardReplica* replica : busy) replica->Execute();
}

void JointBatches::AwaitDisk(Sync sync) {
  if (share_syncs_) return syncs_.push_back(std::move(sync));
  const auto own = std::make_shared<Sync>(std::move(sync));
  context_.ports().run_aside([own] { own->work(); }, [own] { own->then(); });
}

void JointBatches::StartSyncs() {
  if (syncs_.empty()) return;
  disk_busy_ = true;
  auto syncs = std::make_shared<std::vector<Sync>>(std::exchange(syncs_, {}));
  syncs_.reserve(syncs->size());
  context_.ports().run_aside(
      [syncs] {
        for (Sync& sync : *syncs) sync.work();
      },
      [this, alive = std::weak_ptr<bool>(alive_), syncs] {
        if (alive.expired()) return;
        disk_busy_ = false;
        links_.SendAfter([&syncs] {
          for (Sync& sync : std::exchange(*syncs, {})) sync.then();
        });
        on_disk_free_();
      });
}

}  // namespace clusterkit
