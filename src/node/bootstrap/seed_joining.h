// SeedJoining carries out what seeding.h decides.

#ifndef CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEED_JOINING_H_
#define CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEED_JOINING_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/replication_status.h"
#include "node/bootstrap/seed_dialer.h"
#include "node/bootstrap/seeding.h"
#include "service/context.h"

namespace clusterkit {

// Returns the seeds without duplicates, and with `expect` set. The errors of Service::Join.
absl::StatusOr<Service::Seeds> CheckedSeeds(Service::Seeds seeds);

class SeedJoining {
 public:
  // `context` has started, and must outlive this object. `seeds` come from CheckedSeeds().
  SeedJoining(ServiceContext& context, const Service::Seeds& seeds);

  // Gives the node the options of a cluster with seeds. The errors of Service::Join.
  absl::Status Start();
  // `has_data`: this node has a whole copy. What the node refuses is tried again at a later tick.
  void Tick(bool has_data);
  // Only records the event, which may arrive within any call to the node.
  void OnEvent(const Event& event);
  bool placed() const { return placed_; }
  // What the node has to be told of this copy. Empty: what the copy itself says.
  std::optional<ReplicationStatus> StandIn() const;

  // Not OK: the node is no member any more, and will not become one by itself.
  const absl::Status& removal() const { return removal_; }

 private:
  void WatchRemoval(const ClusterView& view);
  // The options that are set aside until there is a cluster.
  struct Usual {
    std::optional<absl::Duration> retire_after;
    absl::Duration forget_ban;
    bool allow_replica_migration;
  };
  // This node stands for the place of a failed primary that it has never copied from.
  struct Rescue {
    Epoch term;
    uint64_t copy = 0;
    Instant next_try;
    bool stands = false, refused = false;
  };

  absl::Status Configure(Options options);
  void Carry(const SeedStep& step, const ClusterView& view);
  void Explain(const std::string& why);
  void Forget(const ForgetNodes& forget, const ClusterView& view);
  void WatchPrimary(const ClusterView& view, bool has_data);

  ServiceContext& context_;
  SeedDialer dialer_;
  SeedTag told_;
  const Instant began_;
  std::optional<Instant> admitted_at_;  // Since when this node belongs to a cluster.
  bool founding_ = true, placed_ = false;
  std::optional<Usual> usual_;
  std::optional<Instant> disagreed_since_;
  Instant next_command_ = Instant::InfinitePast();
  std::optional<Rescue> rescue_;
  std::optional<Instant> removed_at_;
  absl::Status removal_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEED_JOINING_H_
