// Leases keeps this node's promises as a voter, and its lease as a primary.

#ifndef CLUSTERKIT_CORE_RECORD_LEASES_H_
#define CLUSTERKIT_CORE_RECORD_LEASES_H_

#include <cstdint>
#include <optional>

#include "clusterkit/message.h"
#include "core/part.h"
#include "core/record/keeper.h"
#include "engine/record_leases.h"

namespace clusterkit::record {

class Leases : private Part {
 public:
  Leases(const Platform& platform, Keeper& keeper, const Saved& saved);

  // Call it with each new version, before the version changes the node's role.
  void OnApplied();
  // Returns the stamp by which this node backs `peer`, if it does.
  std::optional<Stamp> Back(const Report& peer);
  void OnAnswer(const Note& note, Instant sent);
  void Untrack(const NodeId& peer) { backing_.Untrack(peer); }
  void Advance();
  // Until when a majority backs this node. InfinitePast: never.
  Instant End() const { return end_; }
  // This primary has no lease, or one that a former list of voters has given.
  bool NeedsAnswers() const;

  void Describe(Report& report) const;
  void Save(Saved& saved) const;

 private:
  // What a lease is given for.
  struct Office {
    Seat seat;
    ShardId shard;
    uint64_t fenced_at = 0, seized_at = 0;
    friend bool operator==(const Office&, const Office&) = default;
  };
  std::optional<Office> OfficeNow() const;
  void DropPromises();

  OwnShard& shard_;
  FailureDetector& detector_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  Keeper& keeper_;
  Promises promises_;
  Backing backing_;
  absl::Duration longest_;  // Of the promises of this process.
  // At the switch a primary keeps its lease.
  std::optional<Office> office_;
  uint64_t releases_ = 0;  // See Report.
  uint64_t voters_at_ = 0, covered_ = 0;
  Instant end_ = Instant::InfinitePast();
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_CORE_RECORD_LEASES_H_
