// HostedLeases keeps the lease of each primary that this node hosts.

#ifndef CLUSTERKIT_METADATA_HOSTED_LEASES_H_
#define CLUSTERKIT_METADATA_HOSTED_LEASES_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "membership/part.h"
#include "metadata/hosting.h"
#include "metadata/lease_promises.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

// One answer to a ping renews many leases. But each lease has its own floor, which is the oldest
// version of the metadata whose answers count for it. So the loss of one shard ends that shard's
// lease at once, and no other.
class HostedLeases : private Part {
 public:
  HostedLeases(const Parts& parts, const MetadataStore& metadata)
      : Part(parts),
        process_(parts.process),
        departure_(parts.departure),
        outbox_(parts.outbox),
        metadata_(metadata) {}
  ~HostedLeases() { RevokeAll(); }

  // Returns whether a lease has begun or ended.
  bool OnApplied();
  void OnAnswer(const MemberId& voter, Stamp stamp, const std::vector<ShardId>& shards,
                Instant until, Grade grade);
  void EndReads();
  void EndExclusion();
  void Untrack(const NodeId& voter);
  void Advance();
  void RevokeAll();

  const std::vector<Lead>& leads() const { return leads_; }
  // No lease outlasts what the present list of voters has given.
  bool RestOnPresentVoters() const;
  bool NeedAnswers() const;
  // Null until the first version is applied.
  const std::shared_ptr<const Hosting>& hosting() const { return hosting_; }

 private:
  struct ShardLease {
    LeaseScope scope;
    Backing backing = {};
    std::shared_ptr<ServeLease> lease = std::make_shared<ServeLease>();
    ServeLease::Ends ends = {};
    bool began = false;
  };
  std::optional<Departure> Departing() const;
  void Publish();

  const Process& process_;
  const OwnDeparture& departure_;
  Outbox& outbox_;
  const MetadataStore& metadata_;
  absl::btree_map<ShardId, ShardLease> leases_;
  std::vector<Lead> leads_;
  absl::btree_map<ShardId, Epoch> followed_;  // The term of each hosted replica.
  bool answered_ = false;                     // Since the last Advance().
  std::shared_ptr<const Hosting> hosting_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_HOSTED_LEASES_H_
