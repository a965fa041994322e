#include "bare_node/gossip/acceptor.h"

#include <optional>
#include <utility>

#include "bare_node/gossip/claims.h"
#include "bare_node/gossip/lease_grants.h"
#include "bare_node/gossip/voters.h"
#include "bare_node/own_shard.h"
#include "clusterkit/failure_detector.h"
#include "membership/outbox.h"

namespace clusterkit {

Acceptor::Acceptor(const BareParts& parts, Voters& voters, LeaseGrants& grants, Claims& claims)
    : Part(parts),
      shard_(parts.shard),
      detector_(parts.detector),
      outbox_(parts.outbox),
      voters_(voters),
      grants_(grants),
      claims_(claims) {}

void Acceptor::OnVoteRequest(Link& link, const Header& header, const FailoverAuthRequest& request) {
  const Epoch last_voted = voters_.ledger().LastEpoch(header.shard);
  VoteDecision decision{VoteRefusal::kPrimaryNotFailed, {}, {}};
  if (voters_.quorum().MadeAnotherSuccessor(View(), header.sender)) {
    decision = {VoteRefusal::kRoundOpen, options_.RankUnit(), {}};
  } else if (request.primary != table_.self_id() || !request.agreed ||
             shard_.handover.MayGiveWayTo(header, shard_.copy.status())) {
    decision = voters_.coordinator().ConsiderVote(
        View(), header, request,
        grants_.ShardMayBeServedFor(header.shard, request.primary,
                                    [&request] { return request.slots; }),
        now_);
  }
  if (telemetry_.tracing()) {
    TraceVote(header.sender, header.shard, header.progress, request, last_voted, decision);
  }
  Emit(VoteCast{header.sender, header.shard, request.epoch, decision.refusal});
  if (decision.refusal == VoteRefusal::kNone) {
    if (IsPrimary() && header.shard == self().shard) {
      // The candidate would succeed this node, and may serve as soon as it has this vote.
      shard_.serving.Revoke();
      const auto open = voters_.ledger().BlockedFor(self().shard, table_.self_id(), now_);
      voters_.quorum().OnVotedForSuccessor(header.sender,
                                           now_ + open.value_or(absl::ZeroDuration()));
    }
    grants_.Support(header.sender);
    epoch_.Adopt(request.epoch);
    outbox_.Send(link, FailoverAuthAck{header.shard, request.epoch});
    return;
  }
  if (decision.newer_owner) claims_.SendUpdate(header.sender, *decision.newer_owner);
  outbox_.Send(link, FailoverAuthRefusal{header.shard, request.epoch, decision.refusal,
                                         absl::Ceil(decision.retry_after, absl::Milliseconds(1))});
}

void Acceptor::OnWithdraw(const Header& header, const FailoverAuthWithdraw& withdraw) {
  voters_.coordinator().OnWithdraw(header.sender, withdraw);
  const bool last =
      withdraw.shard == self().shard && withdraw.epoch >= voters_.ledger().LastEpoch(self().shard);
  if (last) voters_.quorum().OnSuccessorSpoke(header, Instant::InfiniteFuture());
}

void Acceptor::TraceVote(const NodeId& candidate, const ShardId& shard, const Progress& progress,
                         const FailoverAuthRequest& request, Epoch last_voted,
                         const VoteDecision& decision) {
  VoteJudged judged;
  judged.candidate = candidate;
  judged.shard = shard;
  judged.request = request;
  judged.progress = progress;
  if (const NodeView* primary = View().Find(request.primary)) judged.primary = primary->health;
  judged.primary_answers = detector_.MayServeFor(request.primary, now_) > absl::ZeroDuration();
  judged.last_voted = last_voted;
  judged.result = decision.refusal;
  judged.retry_after = decision.retry_after;
  telemetry_.Trace(std::move(judged));
}

}  // namespace clusterkit
