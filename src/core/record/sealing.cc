#include "core/record/sealing.h"

#include <algorithm>
#include <utility>

#include "core/heartbeats.h"
#include "core/outbox.h"

namespace clusterkit::record {

Sealing::Sealing(const Platform& platform, const Saved& saved)
    : Part(platform),
      platform_(platform),
      ballot_(saved.ballot),
      durable_ballot_(saved.ballot),
      store_(saved.consensus ? saved.store : *platform.process.store) {
  if (saved.consensus) agreement_ = std::make_unique<Agreement>(platform, *saved.consensus, true);
}

bool Sealing::Shares(const NodeId& from, const Note& note) {
  const bool shares = agreement_ && note.consensus && note.consensus->from.node == from &&
                      note.consensus->cluster == first().cluster;
  if (shares) agreement_->OnNote(*note.consensus);
  return shares;
}

VersionPtr Sealing::OnNote(const NodeId& from, const Note& note) {
  if (agreement_) {
    const Ballot own = BallotOf(first());
    if (first().content->decides() || note.ballot <= own || !TakesPart(first(), from))
      return nullptr;
    Decline(own);
  }
  VersionPtr offered = note.consensus ? note.consensus->commit : nullptr;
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
  agreement_->consensus().Found();
}

void Sealing::Begin(const VersionPtr& first) {
  ChangeBallot(BallotOf(*first));
  Consensus::State state = Consensus::Join({table_.self_id(), kFoundingLife}, first);
  state.vote = state.self;  // The proposer controls the first term without an election.
  agreement_ = std::make_unique<Agreement>(platform_, std::move(state), /*loaded=*/false);
  sealed_at_ = now_;
}

void Sealing::Decline(const Ballot& over) {
  ChangeBallot({over.round + 1, 0});
  if (agreement_) {
    next_attempt_ =
        now_ + platform_.process.rng.Between(options_.RoundLength(),
                                             options_.node_timeout + options_.RoundLength());
  }
  agreement_.reset();
  platform_.heartbeats.AnnounceToVoters();
}

// The ballot stays, because a greater one would tell the others that the attempt has failed.
void Sealing::Break() {
  agreement_.reset();
  ChangeBallot(ballot_);
}

void Sealing::ChangeBallot(const Ballot& ballot) {
  ballot_ = ballot;
  platform_.outbox.SaveFirst();
  ballot_save_ = platform_.outbox.saves().next();
}

// Each attempt waits longer, for the sake of slow disks.
bool Sealing::IsOverdue() const {
  const auto rounds = std::clamp<int64_t>(static_cast<int64_t>(ballot_.round / 2), 1, 8);
  return SealedFor() >= options_.RoundLength() * rounds;
}

void Sealing::OnSaved() {
  if (platform_.outbox.saves().IsDurable(ballot_save_)) durable_ballot_ = ballot_;
  if (agreement_) agreement_->OnSaved();
}

void Sealing::Address(Note& note, const NodeId& peer, bool durable) const {
  note.ballot = durable && !agreement_ ? ballot_ : durable_ballot_;
  if (agreement_ && agreement_->durable()) note.consensus = agreement_->NoteTo(peer);
}

Saved Sealing::ToSave() const {
  Saved saved;
  saved.ballot = ballot_;
  saved.store = store_;
  if (agreement_) saved.consensus = agreement_->state();
  return saved;
}

}  // namespace clusterkit::record
