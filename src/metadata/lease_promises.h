// Leases: why a primary may serve without asking the voters each time.
//
// A committed version says who the primary is, but a node that is cut off does not hear of the next
// version. So a primary serves only while it has a lease. With each answer to a ping, a voter
// promises not to back a rival for a fixed time, and the lease lasts while a majority's promises
// do. Any two majorities share a voter, so a successor gets an exclusive lease only after the
// former one has ended.
//
// Safe requests need not wait for that if the former primary confirms its reads. It can then finish
// no safe request without its in-sync set, in which the successor's copy no longer answers it. So
// the successor gets a weaker lease for safe requests at once: see Grade.
//
// Promises is the voter's half of this, and Backing is the primary's.

#ifndef CLUSTERKIT_METADATA_LEASE_PROMISES_H_
#define CLUSTERKIT_METADATA_LEASE_PROMISES_H_

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "base/sweep.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/time.h"
#include "metadata/control_message.h"

namespace clusterkit::metadata {

// How far a voter's answer goes. Each grade includes those before it.
enum class Grade : uint8_t {
  kNone,
  // Safe requests. A rival may still have a lease, but confirms its reads and writes with an
  // in-sync set that has the primary's copy, and so can finish none.
  kSafe,
  kServe,  // No rival has a lease.
  kReads,  // And none gets one of any grade while this one lasts.
};

// A hosted primary has the grades above kSafe only for this first part of its lease, which is 2 s
// by default. So its successor gets them soon, while safe requests outlast a stall of the voters.
// Model: verification/short_leases.pml.
inline absl::Duration ExclusivePart(absl::Duration lease) {
  return std::min(lease, std::max(absl::Seconds(2), lease / 6));
}

// A voter's half. The voter backs a primary only when no rival can have a lease that the voter has
// backed. Thread-compatible. Model: verification/record_leases.pml.
class Promises {
 public:
  // A voter that starts does not know whom it has backed: it assumes that it has just backed each
  // primary of its metadata, and each node in `saved`. A version with Content::short_promises
  // implies only short promises to its hosted primaries, which are exclusive until `short_until`.
  Promises(const Raft::State& state, const std::vector<Promise>& saved, Instant until,
           Instant short_until = Instant::InfiniteFuture());

  // Promises `primary` to back no rival before `until`, as far as both versions allow that.
  // With `hosted`, the promise goes to the replica of that shard at the node of `primary`. Such a
  // primary is promised exclusion only until `short_until`.
  Grade Back(const Report& primary, const Version& durable, const Version& accepted, Instant until,
             Instant now, Instant short_until = Instant::InfiniteFuture(),
             const ShardId& hosted = {});
  // Drops promises that have run out, or of which `void_now` says that no lease rests on them.
  // Returns whether one of them may have kept a successor waiting. Of more than kFewPromises it
  // looks only now and then, at a slice in turn, and more often at those that a primary waits for.
  static constexpr size_t kFewPromises = 8;
  bool Drop(const Version& accepted, Instant now, absl::FunctionRef<bool(const Promise&)> void_now);
  // The nodes of the primaries that have waited for a promise which was dropped since.
  using Waiters = absl::btree_set<NodeId>;
  Waiters TakeReleased() { return std::exchange(released_, {}); }
  // Whether a lease that the fence's member got before the fence may still rest on this voter.
  bool Upholds(const Fence& fence, Instant now,
               absl::FunctionRef<bool(const Promise&)> void_now) const;
  // The promises that must be saved with `accepted`, because that version does not imply them.
  std::vector<Promise> ToSave(const Version& accepted, Instant now) const;

 private:
  // A member, with the shard of one of its replicas, or with zero for the member itself.
  using Holder = std::pair<MemberId, ShardId>;
  static Holder HolderOf(const Promise& promise) {
    return {promise.to, promise.hosted ? promise.shard : ShardId()};
  }
  struct Held {
    Promise promise;
    Instant until;
    bool confirms_reads = false;  // As the holder said last.
    // The ends of the exclusion, by the holder's last long promise and by its last short one.
    Instant long_until = until, short_until = Instant::InfinitePast();
  };
  Grade Allows(const Report& primary, const ShardId& hosted, const Version& version, Instant now);
  void Hold(const Held& held);

  absl::btree_map<Holder, Held> held_;
  // A rival has the same shard, or has been told of too old a version.
  absl::btree_set<std::pair<ShardId, Holder>> by_shard_;
  absl::btree_set<std::pair<uint64_t, Holder>> by_told_;
  absl::btree_map<Holder, Waiters> awaited_;
  Waiters released_;
  Sweep<Holder> held_sweep_, awaited_sweep_;
  Instant next_look_ = Instant::InfinitePast(), next_look_at_all_ = Instant::InfinitePast();
};

// What a lease is given for.
struct LeaseScope {
  MemberId id;
  ShardId shard;
  uint64_t fenced_at = 0, seized_at = 0;
  friend bool operator==(const LeaseScope&, const LeaseScope&) = default;
};

// A primary's half. Thread-compatible.
class Backing {
 public:
  // Answers by versions before `floor` were about another role, or other slots.
  void RaiseFloor(Stamp floor) {
    floor_ = floor;
    until_.clear();
  }
  Stamp floor() const { return floor_; }
  // `voter` backs this node until then, by its version `stamp`.
  void OnAnswer(const MemberId& voter, Stamp stamp, Instant until, Grade grade = Grade::kReads);
  // This node has begun to confirm its reads, and the voters will drop what they promised for them.
  void EndReads();
  // The same for all grades above kSafe: the voters may take this node for dead.
  void EndExclusion();
  void Untrack(const NodeId& node) { until_.erase(node); }
  // Until when a quorum of `voters` backs this node. InfinitePast: never.
  ServeLease::Ends Ends(const VoterList& voters) const;

 private:
  Stamp floor_;
  absl::btree_map<NodeId, std::pair<uint64_t, ServeLease::Ends>>
      until_;  // With the voter's storage id.
};

// Whether no part of `lease` outlasts both `ends` and `now`.
bool IsWithin(const ServeLease& lease, const ServeLease::Ends& ends, Instant now);

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_LEASE_PROMISES_H_
