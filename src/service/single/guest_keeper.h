// GuestKeeper starts and ends the guest of a process, and passes requests on to it.

#ifndef CLUSTERKIT_SRC_SERVICE_SINGLE_GUEST_KEEPER_H_
#define CLUSTERKIT_SRC_SERVICE_SINGLE_GUEST_KEEPER_H_

#include <memory>
#include <optional>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "service/context.h"
#include "service/single/guest.h"
#include "service/single/guest_plan.h"
#include "service/single/guest_ports.h"

namespace clusterkit {

// A process without Service::Ports::guest runs no guest, and only tells of its shard's shortage.
class GuestKeeper {
 public:
  // `context` outlives this. `copies`: that each shard is to have.
  GuestKeeper(ServiceContext& context, int copies);

  // `replicated_at`: see ShardReplica::ReplicatedAt().
  void Tick(Instant replicated_at);
  // Returns true if the request is for the guest's shard. It has then been moved from.
  bool Take(Request& request);
  // Adds what concerns the whole process. A guest that fails leaves its host healthy.
  void AddTo(Service::Status& status) const;
  void AddTo(ServiceReport& report) const;
  // Null: no guest runs.
  ShardReplica* replica() const { return guest_ != nullptr ? &guest_->replica() : nullptr; }

 private:
  // What the disk holds of a guest. kStray is a store without a state file, which a crash between
  // the creation of the two leaves behind.
  enum class Files : uint8_t { kNone, kNeeded, kStray, kObsolete };

  static Files FindFiles(GuestPorts& ports);
  GuestPolicy Policy(const ClusterView& view) const;
  // Keeps kCannotDialKey and kNotReplicatingKey up to date.
  void UpdateTags(const ClusterView& view);
  void SetTag(const char* key, bool holds);
  void Explain(int copies, const GuestPolicy& policy);
  void Open(const std::optional<ShardId>& shard);
  absl::Status Start(std::unique_ptr<StateMachine> opened, const std::optional<ShardId>& shard);
  void Close();
  void Erase();
  void RunAside(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then);
  // Both put off the next try.
  void Rest();
  void Fail(const char* what, const absl::Status& error);

  ServiceContext& context_;
  GuestPorts* const ports_;
  const int copies_;
  GuestPlan plan_;
  Files files_;
  std::unique_ptr<Guest> guest_;
  std::weak_ptr<StateMachine> in_use_;  // Also by a sync of a guest that has ended.
  bool listed_ = false;     // The view has a guest at this address, perhaps one of a lost disk.
  uint64_t listed_in_ = 0;  // The version of that view.
  bool busy_ = false;       // With Open() or Erase().
  Instant could_dial_at_ = context_.Now(), replicated_at_ = context_.Now();
  Instant not_before_ = Instant::InfinitePast();
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

// The result of a command for moves that both a host and its guest were given.
absl::Status EitherMove(const absl::Status& hosts, const absl::Status& guests);
absl::StatusOr<SlotSet> EitherMove(absl::StatusOr<SlotSet> hosts, absl::StatusOr<SlotSet> guests);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_SINGLE_GUEST_KEEPER_H_
