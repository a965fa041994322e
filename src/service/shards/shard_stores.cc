#include "service/shards/shard_stores.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/guarded.h"
#include "base/status_macros.h"

namespace clusterkit {

absl::Status ShardStores::Start() {
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::vector<ShardId> stored,
                              Guarded([this] { return machines_.Stored(); }));
  for (const ShardId& shard : stored) stores_[shard].needed_at = context_.Now();
  return absl::OkStatus();
}

void ShardStores::Run(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then) {
  busy_ = true;
  auto done = [this, alive = std::weak_ptr<bool>(alive_), then = std::move(then)]() mutable {
    if (alive.expired()) return;
    busy_ = false;
    then();
    on_done_();
  };
  if (context_.ports().run_aside)
    return context_.ports().run_aside(std::move(work), std::move(done));
  work();
  done();
}

std::shared_ptr<StateMachine> ShardStores::Open(const ShardId& shard) {
  Store& store = stores_[shard];
  store.needed_at = context_.Now();
  if (store.opened != nullptr) return std::move(store.opened);
  if (busy_ || !store.in_use.expired() || !health_.ok()) return nullptr;
  auto result = std::make_shared<absl::StatusOr<std::unique_ptr<StateMachine>>>();
  // What is prepared may be stored, and has to be erased like any other data.
  for (const ShardId& expected : expected_) stores_[expected].needed_at = context_.Now();
  Run(
      [result, shard, expected = std::exchange(expected_, {}), &machines = machines_] {
        *result = Guarded([&] {
          if (!expected.empty()) machines.Prepare(expected);
          return machines.Open(shard);
        });
      },
      [this, result, shard] {
        if (result->ok() && **result == nullptr) *result = absl::InternalError("there is none");
        if (!result->ok()) {
          health_ = absl::Status(result->status().code(),
                                 absl::StrCat("cannot open the state machine of shard ",
                                              shard.ToHex(), ": ", result->status().message()));
          return context_.Say(health_);
        }
        Store& opened = stores_[shard];
        opened.opened = std::move(**result);
        opened.in_use = opened.opened;
      });
  return nullptr;
}

// The data here may be all that is left, even if the metadata does not name it: this node may have
// lost its state file, or an operator may have given the shard up.
bool ShardStores::MayErase(const ShardId& shard, const ClusterView& view,
                           const metadata::Content& content) {
  const metadata::ShardDescriptor* descriptor = content.Find(shard);
  if (descriptor == nullptr) {
    context_.Say(absl::FailedPreconditionError(
        absl::StrCat("this node keeps data of shard ", shard.ToHex(),
                     ", which its cluster does not have. If the node has lost its state file, stop "
                     "the node and put that file back; delete the data only if nobody needs it")));
    return false;
  }
  const auto lives = [&](const CopyId& copy) {
    const NodeView* node = view.Find(copy.node);
    return content.Has({copy.node, shard}) && node != nullptr && node->health == Health::kOnline &&
           node->linked;
  };
  return std::ranges::count_if(descriptor->in_sync.members, lives) >=
         std::max(view.record()->min_copies, 1);
}

void ShardStores::Sweep(const ClusterView& view, const metadata::Content& content) {
  // Metadata that the controller has not corrected for a while is not outdated.
  const bool current =
      view.record()->member && view.record()->controller && !content.hosted.empty();
  for (auto& [shard, store] : stores_) {
    if (!current || content.Has({view.self().id, shard})) {
      store.needed_at = context_.Now();
      continue;
    }
    store.opened = nullptr;
    const bool due = context_.Now() - store.needed_at >= context_.node().options().node_timeout;
    if (!due || busy_ || !store.in_use.expired() || !MayErase(shard, view, content)) continue;
    auto result = std::make_shared<absl::Status>();
    const ShardId id = shard;
    return Run([result, id,
                &machines = machines_] { *result = Guarded([&] { return machines.Erase(id); }); },
               [this, result, id] {
                 stores_[id].needed_at = context_.Now();
                 if (result->ok()) {
                   stores_.erase(id);
                   return;
                 }
                 context_.Say(absl::Status(
                     result->code(), absl::StrCat("cannot erase shard ", id.ToHex(),
                                                  ", which has moved away: ", result->message())));
               });
  }
}

}  // namespace clusterkit
