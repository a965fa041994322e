#include "bare_node/gossip/voters.h"

#include <vector>

#include "bare_node/gossip/lease_grants.h"
#include "bare_node/own_shard.h"
#include "clusterkit/failure_detector.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"

namespace clusterkit {

Voters::Voters(const BareParts& parts, LeaseGrants& grants, std::optional<VoteLedgerState> ledger)
    : Part(parts),
      detector_(parts.detector),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      grants_(grants),
      coordinator_(options_, sets_, std::move(ledger), now_),
      quorum_(options_, sets_) {}

void Voters::Follow() {
  const bool votes = View().IsVoter(table_.self_id());
  if (std::exchange(votes_, votes) && !votes) {
    // This node's answers so far must not be counted with those of its next turn as a voter.
    ++table_.Edit(table_.self_id()).voter_turn;
    heartbeats_.Announce();
  }
  Count();
  followed_ = View().version();
  if (coordinator_.OnView(View(), epoch_.value(), now_)) OnAdmitted();
  quorum_.CountOwnAnswer(coordinator_.SupportsOwnLease());
}

void Voters::Count() {
  const ClusterView& view = View();
  if (std::exchange(counted_, view.voters_version()) != view.voters_version() && sets_.Follow(view))
    detector_.OnVoters(view.voters());
}

void Voters::OnAdmitted() {
  epoch_.Adopt(ledger().floor());
  detector_.OnVoteTakenOver(now_);
  grants_.SupportAll();
  // Without this save, a restart could leave this node waiting for voters that are gone by then.
  outbox_.SaveFirst();
}

void Voters::Reset(ResetMode mode) {
  std::optional<VoteLedgerState> ledger = coordinator_.state();
  ledger->voter = {};
  if (mode == ResetMode::kHard) ledger.reset();
  coordinator_ = FailoverCoordinator(options_, sets_, std::move(ledger), now_);
}

}  // namespace clusterkit
