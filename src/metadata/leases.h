// Leases keeps this node's promises as a voter, and its lease as a primary.

#ifndef CLUSTERKIT_METADATA_LEASES_H_
#define CLUSTERKIT_METADATA_LEASES_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "clusterkit/message.h"
#include "membership/part.h"
#include "metadata/hosted_leases.h"
#include "metadata/lease_promises.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

class Leases : private Part {
 public:
  // `loaded`: the state comes from the disk.
  Leases(const Parts& parts, MetadataStore& metadata, const Saved& saved, bool loaded);

  // Call it with each new version, before the version changes the node's role.
  void OnApplied();
  // Notes in `answer` how far this node backs `peer`, and the primaries that `peer` hosts.
  void Back(const Report& peer, ControlMessage& answer);
  void OnAnswer(const ControlMessage& message, Instant sent);
  void Untrack(const NodeId& peer) {
    backing_.Untrack(peer);
    hosted_.Untrack(peer);
  }
  // Call it on each cron, and after each save.
  void Wake() { own_answer_due_ = true; }
  void Advance();
  // Until when a majority backs this node. InfinitePast: never.
  const ServeLease::Ends& ends() const { return ends_; }
  // This primary has no lease, or one that a former list of voters has given.
  bool NeedsAnswers() const;
  // The same of a hosted primary, or its lease ends soon.
  bool HostedNeedAnswers() const;
  HostedLeases& hosted() { return hosted_; }

  void Describe(Report& report) const;
  void Save(Saved& saved) const;

 private:
  std::optional<LeaseScope> LeaseScopeNow() const;
  void DropPromises();
  bool IsVoid(const Promise& promise) const;
  bool MayBack() const;
  Grade PromiseTo(const Report& primary, const ShardId& hosted = {});
  void BackOwnShard(const Report& peer, ControlMessage& answer);
  void BackHosted(const Report& peer, ControlMessage& answer);
  void Take(const MemberId& voter, const ControlMessage& answer, Instant sent,
            absl::Duration lease);
  void FollowReadMode();
  void HeedClosedLinks();
  void ExpireFences();

  FailureDetector& detector_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  MetadataStore& metadata_;
  Promises promises_;
  Backing backing_;
  HostedLeases hosted_;
  Instant listens_until_;        // See MayBack().
  Stamp applied_;                // The version that `hosted_` goes by.
  bool own_answer_due_ = false;  // As a voter, to the primaries that are hosted here.
  absl::Duration longest_;       // Of the promises of this process.
  // At the switch a primary keeps its lease.
  std::optional<LeaseScope> scope_;
  uint64_t releases_ = 0;  // See Report.
  uint64_t voters_at_ = 0, covered_ = 0;
  uint64_t unvouched_at_ = 0;  // The latest of the shards that this node leads.
  uint64_t read_mode_ = 0;     // See Report.
  ServeLease::Ends ends_;
  std::vector<uint64_t> expired_fences_;  // See Report.
  Instant next_fence_check_ = now_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_LEASES_H_
