// The controller: the leader of the voters, which makes each next version of the cluster metadata.
//
// Apart from a bootstrap and an operator's recovery, no node changes the metadata by itself. Each
// node sends a report with its heartbeats, which says what the node holds and what it asks for. The
// controller reads all reports and the health of all nodes, applies the changes that are due to a
// copy of the last version, and proposes the result to Raft. Nodes repeat their requests until they
// see them in a committed version, so a new controller needs nothing from its predecessor.
//
// Proposal has the rules of each change. This class adds those that depend on health and on time,
// and asks failover/, placement/ and assignment/ for their changes.

#ifndef CLUSTERKIT_CONTROLLER_CONTROLLER_H_
#define CLUSTERKIT_CONTROLLER_CONTROLLER_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "controller/assignment/slot_assigner.h"
#include "controller/failover/shard_failover.h"
#include "controller/placement/placement_driver.h"
#include "controller/proposal.h"
#include "membership/part.h"
#include "metadata/absences.h"
#include "metadata/relay.h"
#include "metadata/store.h"
#include "metadata/voter_choice.h"

namespace clusterkit::metadata {

class Controller : private Part {
 public:
  Controller(const Parts& parts, MetadataStore& metadata, const Absences& absences,
             const Relay& relay);

  // Call it at each node, with each new version.
  void OnApplied();
  // Makes the next Advance() look at voters and members, even if nobody has a request.
  void Wake() { awake_ = true; }
  // `before`: what the peer has said last, or null.
  void OnReport(const Report* before, const Report& report);
  // The last commit is so recent that the messages of peers may allow the next change of voters.
  bool settling() const { return now_ - applied_at_ < options_.RoundLength(); }
  // No decision of this node waits for time to pass.
  bool AtRest() const {
    return !settling() &&
           (metadata_.raft_driver().raft().role() != Raft::Role::kController || failover_.AtRest());
  }
  // `own`: what this node says of itself.
  void Advance(const Report& own);
  Instant NextProposal() const { return put_off_ ? next_proposal_at_ : Instant::InfiniteFuture(); }

 private:
  // Null: the member has not spoken with its storage id in the metadata, or is not online.
  const Report* Heard(const Member& member) const;
  std::vector<const Report*> Requesting() const;
  void ApplyRequests(const std::vector<const Report*>& requesting, Proposal& proposal);
  void Reconcile(Proposal& proposal);
  bool ResignsAsSlow(const Proposal& proposal);
  bool MayElect(const Report& sender, const ElectRequest& request, const Content& content);
  // Returns whether the node that is to be forgotten does not vote any more.
  bool Unseat(const NodeId& node, Proposal& proposal);
  // Returns false if the change has to wait.
  bool ChangeVoters(VoterList voters, Proposal& proposal);
  bool LeasesAreOver(Instant since) const;
  bool MayChangeVoters(const Proposal& proposal) const;
  bool IsReady(const Member& member) const;
  // The member without a vote that is in the best condition, or null.
  const Member* SpareToSwapIn(const Proposal& proposal);
  bool LacksSpare(const Proposal& proposal) const;
  bool PassVoteOn(Proposal& proposal);
  void ChooseVoters(Proposal& proposal);
  void OpenIdleSet(const Member& member, Proposal& proposal) const;
  void Tidy(Proposal& proposal);
  void NoteAddresses(Proposal& proposal);

  Process& process_;
  FailureDetector& detector_;
  Heartbeats& heartbeats_;
  MetadataStore& metadata_;
  const Absences& absences_;
  const Relay& relay_;
  NodeHealth health_;
  ShardFailover failover_;
  PlacementDriver placement_;
  SlotAssigner assigner_;
  TokenBase tokens_;
  uint64_t view_version_ = 0;    // At the last Advance().
  const Report* own_ = nullptr;  // During Advance().
  bool awake_ = false;
  bool must_go_ = false;  // A command waits for this node to give up its vote.
  // The numbers of the last changes, and when this node has applied them.
  std::pair<uint64_t, Instant> voters_changed_{0, now_}, removed_{0, Instant::InfinitePast()};
  std::optional<std::pair<uint64_t, Instant>> probe_;  // See ChangeVoters().
  Instant spare_pinged_at_ = Instant::InfinitePast();  // A spare gets one ping for each probe.
  Instant applied_at_ = now_;
  Instant next_proposal_at_ = now_;
  Instant resigned_at_ = Instant::InfinitePast();  // See ResignsAsSlow().
  absl::btree_set<NodeId>
      renewed_;        // Members that have told of another copy since the last proposal.
  uint64_t term_ = 0;  // Of the last proposal.
  std::optional<uint64_t> edits_;  // NodeTable::edits() whose addresses the metadata has.
  size_t first_spare_ = 0, next_tidied_ = 0;  // Where among the members to go on.
  bool put_off_ = false;                      // A proposal waits for that time.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_CONTROLLER_CONTROLLER_H_
