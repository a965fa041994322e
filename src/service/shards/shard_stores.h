// ShardStores opens and erases the state machines of a node of a service.

#ifndef CLUSTERKIT_SERVICE_SHARDS_SHARD_STORES_H_
#define CLUSTERKIT_SERVICE_SHARDS_SHARD_STORES_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "metadata/content.h"
#include "service/context.h"

namespace clusterkit {

// Both may take long, so they run beside the loop, one at a time.
class ShardStores {
 public:
  // The references outlive this. `on_done` hears of the end of each job.
  ShardStores(ServiceContext& context, StateMachines& machines, std::function<void()> on_done)
      : context_(context), machines_(machines), on_done_(std::move(on_done)) {}

  // Finds the data of earlier processes.
  absl::Status Start();
  // The shards that this node is to host now.
  void Expect(std::vector<ShardId> shards) { expected_ = std::move(shards); }
  // Returns the state machine of the shard when it is open, and until then null. Ask again after
  // `on_done`.
  std::shared_ptr<StateMachine> Open(const ShardId& shard);
  // Erases the data of shards that the metadata has placed elsewhere.
  void Sweep(const ClusterView& view, const metadata::Content& content);
  std::vector<std::string> DamagedFolders() const { return machines_.DamagedFolders(); }
  // The error of StateMachines::Open.
  const absl::Status& health() const { return health_; }

 private:
  struct Store {
    std::weak_ptr<StateMachine> in_use;  // Also by a sync of a replica that is closed.
    std::shared_ptr<StateMachine> opened;
    Instant needed_at;
  };
  bool MayErase(const ShardId& shard, const ClusterView& view, const metadata::Content& content);
  void Run(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then);

  ServiceContext& context_;
  StateMachines& machines_;
  const std::function<void()> on_done_;
  std::map<ShardId, Store> stores_;
  std::vector<ShardId> expected_;  // For StateMachines::Prepare, before the next Open().
  bool busy_ = false;
  absl::Status health_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SHARDS_SHARD_STORES_H_
