#include "metadata/bootstrap/sealing.h"

#include <algorithm>
#include <utility>

#include "membership/heartbeats.h"
#include "membership/outbox.h"

namespace clusterkit::metadata {

Sealing::Sealing(const Parts& parts, const Saved& saved)
    : Part(parts),
      parts_(parts),
      ballot_(saved.ballot),
      durable_ballot_(saved.ballot),
      store_(saved.raft ? saved.store : *parts.process.store) {
  if (saved.raft) raft_driver_ = std::make_unique<RaftDriver>(parts, *saved.raft, true);
}

bool Sealing::Shares(const NodeId& from, const ControlMessage& message) {
  const bool shares = raft_driver_ && message.raft && message.raft->from.node == from &&
                      message.raft->cluster == first().cluster;
  if (shares) raft_driver_->OnMessage(*message.raft);
  return shares;
}

VersionPtr Sealing::OnMessage(const NodeId& from, const ControlMessage& message) {
  if (raft_driver_) {
    const Ballot own = BallotOf(first());
    if (first().content->decides() || message.ballot <= own || !TakesPart(first(), from))
      return nullptr;
    Decline(own);
  }
  VersionPtr offered = message.raft ? message.raft->commit : nullptr;
  if (offered == nullptr || offered->content->phase != Content::Phase::kSealing ||
      BallotOf(*offered) <= ballot_ || !TakesPart(*offered, table_.self_id()))
    return nullptr;
  return offered;
}

bool Sealing::MayPropose() {
  if (now_ < next_attempt_) return false;
  next_attempt_ = now_ + options_.RoundLength();
  return true;
}

void Sealing::Propose(const VersionPtr& first) {
  Begin(first);
  raft_driver_->raft().Found();
}

void Sealing::Begin(const VersionPtr& first) {
  ChangeBallot(BallotOf(*first));
  Raft::State state = Raft::Join({table_.self_id(), kInitialStorageId}, first);
  state.vote = state.self;  // The proposer controls the first term without an election.
  raft_driver_ = std::make_unique<RaftDriver>(parts_, std::move(state), /*loaded=*/false);
  sealed_at_ = now_;
}

void Sealing::Decline(const Ballot& over) {
  ChangeBallot({over.round + 1, 0});
  if (raft_driver_) {
    next_attempt_ =
        now_ + parts_.process.rng.Between(options_.RoundLength(),
                                          options_.node_timeout + options_.RoundLength());
  }
  raft_driver_.reset();
  parts_.heartbeats.AnnounceToVoters();
}

// The ballot stays, because a greater one would tell the others that the attempt has failed.
void Sealing::Break() {
  raft_driver_.reset();
  ChangeBallot(ballot_);
}

void Sealing::ChangeBallot(const Ballot& ballot) {
  ballot_ = ballot;
  parts_.outbox.SaveFirst();
  ballot_save_ = parts_.outbox.saves().next();
}

// Each attempt waits longer, for the sake of slow disks.
bool Sealing::IsOverdue() const {
  const auto rounds = std::clamp<int64_t>(static_cast<int64_t>(ballot_.round / 2), 1, 8);
  return SealedFor() >= options_.RoundLength() * rounds;
}

void Sealing::OnSaved() {
  if (parts_.outbox.saves().IsDurable(ballot_save_)) durable_ballot_ = ballot_;
  if (raft_driver_) raft_driver_->OnSaved();
}

void Sealing::Address(ControlMessage& message, const NodeId& peer, bool durable) const {
  message.ballot = durable && !raft_driver_ ? ballot_ : durable_ballot_;
  if (raft_driver_ && raft_driver_->durable()) message.raft = raft_driver_->MessageTo(peer);
}

Saved Sealing::ToSave() const {
  Saved saved;
  saved.ballot = ballot_;
  saved.store = store_;
  if (raft_driver_) saved.raft = raft_driver_->state();
  return saved;
}

}  // namespace clusterkit::metadata
