#include "clusterkit/voter_admission.h"

#include <algorithm>
#include <memory>
#include <vector>

namespace clusterkit {
namespace {

// Whether a peer that counts the set `digest` knows of the voters of `view`, and of no others. The
// peer may doubt other voters than this node does; see VoteLedger::Doubt.
bool KnowsSameVoters(const VoterSets& sets, const ClusterView& view, uint64_t digest) {
  std::vector<Voter> voters;
  for (const NodeId& id : view.voters()) {
    voters.push_back({id, sets.Doubts(digest, id) ? 0 : view.Find(id)->voter_turn});
  }
  return VoterSets::Digest(voters) == digest;
}

}  // namespace

// Whether a promoted node that had a vote before counts as a new voter. Where the node that it
// replaces loses its own vote, there is one voter less, and nodes differ on the number.
bool VoterAdmission::TakesPlace(const ClusterView& view) const {
  if (!promotion_) return false;
  const NodeView* replaced = view.Find(promotion_->replaced);
  return replaced == nullptr || replaced->voting == Voting::kWithSlots;
}

VoterMemory VoterAdmission::memory() const {
  VoterMemory memory = memory_;
  memory.to_hear = hearing_.to_hear();
  return memory;
}

void VoterAdmission::FollowHearing(const ClusterView& view, Instant now) {
  // A replica that has a vote may have missed the latest set of its own shard. If it takes over
  // without an election, no votes tell it that set.
  const bool took_over = sets_matter_ && promotion_ && !promotion_->elected;
  hearing_.OnVoters(view.voters(), took_over, now);
  // A new voter hears enough anyway.
  if (!memory_.admitted || !sets_matter_) hearing_.End();
  if (memory_.admitted) memory_.inherits = (memory_.inherits || took_over) && MustHear();
}

void VoterAdmission::BeginWaiting(const ClusterView& view, Instant now) {
  const VoterMemory before = first_view_ ? memory_ : VoterMemory();
  memory_ = VoterMemory();
  memory_.inherits = promotion_ ? promotion_->elected || sets_matter_ : before.inherits;
  memory_.former = before.former;
  if (promotion_) memory_.former.reset();
  if (promotion_ && promotion_->was_admitted) memory_.former = promotion_->replaced;
  waiting_.emplace().since = now;
  waiting_->overruled = promotion_ && !promotion_->elected;
  waiting_->untold = sets_matter_ && memory_.inherits && !(promotion_ && promotion_->elected);
  waiting_->replaces = promotion_ ? promotion_->elected : first_view_ && view.self().slot_count > 0;
}

std::optional<Epoch> VoterAdmission::OnView(const ClusterView& view, bool sets_matter,
                                            Epoch current_epoch, Instant now) {
  const bool is_voter = view.IsVoter(view.self().id);
  const bool restarted = first_view_ && memory_.admitted;
  sets_matter_ = sets_matter;
  if (!is_voter) {
    memory_ = VoterMemory();
    waiting_.reset();
  } else if ((!is_voter_ && !restarted) || TakesPlace(view)) {
    BeginWaiting(view, now);
  }
  FollowHearing(view, now);
  is_voter_ = is_voter;
  first_view_ = false;
  promotion_.reset();
  if (!waiting_) return std::nullopt;
  const auto precedes = [&](const std::shared_ptr<const NodeView>& node) {
    return node->role == Role::kPrimary && node->shard == view.self().shard &&
           node->id != view.self().id;
  };
  // Who has the only voter go on without its predecessor answers for that one, too.
  const bool overruled = waiting_->overruled || (memory_.gave_up && view.voters().size() == 1);
  waiting_->predecessor = !overruled && view.self().role == Role::kPrimary &&
                          std::any_of(view.nodes().begin(), view.nodes().end(), precedes);
  return Admit(view, current_epoch);
}

std::optional<Epoch> VoterAdmission::OnAnswer(const ClusterView& view, const Header& voter,
                                              bool confirms, Instant sent, Epoch current_epoch) {
  const bool agrees = voter.voters_digest == sets_->own() || voter.voters_digest == 0;
  // A doubt ends with an election, which may need the vote of this node. So the hearing must not
  // wait for the end of a doubt. It is enough that the other voter knows of the loss.
  if (MustHear() && view.IsVoter(voter.sender) &&
      (agrees || KnowsSameVoters(*sets_, view, voter.voters_digest))) {
    hearing_.OnAnswer(voter, sets_->own(), sent);
  }
  if (!waiting_ || sent < waiting_->since) return std::nullopt;
  if (!view.IsVoter(voter.sender) && voter.sender != memory_.former) return std::nullopt;
  // Who owns no slots needs no lease.
  if (!confirms && !voter.abstaining && view.self().slot_count > 0) return std::nullopt;
  if (voter.vote_open || !agrees) return std::nullopt;
  if (waiting_->counts != sets_->own()) waiting_->told.clear();
  waiting_->counts = sets_->own();
  waiting_->told[voter.sender] = {.abstains = voter.abstaining || voter.lost_voters,
                                  .misses_sets = voter.inherits_vote || voter.lost_voters};
  return Admit(view, current_epoch);
}

bool VoterAdmission::GiveUpLearning() {
  if (!sets_matter_ || (!waiting_ && !MustHear())) return false;
  memory_.gave_up = true;
  hearing_.End();
  return true;
}

std::optional<Epoch> VoterAdmission::Admit(const ClusterView& view, Epoch current_epoch) {
  if (view.slot_owners().empty()) return std::nullopt;
  size_t told = 0, settled = 0;
  bool sets_lost = memory_.inherits;
  bool former_told = false;
  if (waiting_->counts == sets_->own()) {
    for (const auto& [node, teller] : waiting_->told) {
      told += view.IsVoter(node) ? 1 : 0;
      former_told = former_told || node == memory_.former;
      settled += teller.abstains ? 0 : 1;
      sets_lost = sets_lost || teller.misses_sets;
    }
  }
  const size_t others = view.voters().size() - 1;
  // Of an even number of voters two may be replaced at once. If half of the voters admitted each,
  // the two halves could go on without each other.
  const size_t needed = waiting_->replaces ? static_cast<size_t>(view.Quorum()) : others / 2 + 1;
  // Where nobody else votes, only the voter that it replaced knows the sets.
  const bool ignorant = others == 0 && waiting_->untold && !former_told;
  const bool majority = !ignorant && settled >= std::min(needed, others);
  // Voters that abstain themselves know no more than this one. If all of them have told, nobody
  // else can have voted, except replaced and lost voters: these may be a majority of their own.
  // What those knew of sets of copies is lost, and only an operator can do without it.
  if (!majority &&
      (waiting_->predecessor || told < others || (sets_matter_ && sets_lost && !memory_.gave_up))) {
    return std::nullopt;
  }
  waiting_.reset();
  memory_ = {.admitted = true, .gave_up = memory_.gave_up && !majority};
  return current_epoch;
}

}  // namespace clusterkit
