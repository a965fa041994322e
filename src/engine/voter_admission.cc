#include "clusterkit/voter_admission.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace clusterkit {

// Whether a promoted node that had a vote before counts as a new voter. Where the node that it
// replaces loses its own vote, there is one voter less, and nodes differ on the number.
bool VoterAdmission::TakesPlace(const ClusterView& view) const {
  if (!promotion_) return false;
  const NodeView* replaced = view.Find(promotion_->replaced);
  return replaced == nullptr || replaced->voting == Voting::kWithSlots;
}

// The fewer voters there are, the fewer are a majority, and the more of those who knew a set may be
// among the lost. Half of the most voters since this node knew enough, itself included, have at
// least one in common with each majority that there was.
void VoterAdmission::LookForLostVoters(const ClusterView& view, Instant now) {
  const size_t before = std::exchange(voters_, view.voters().size());
  // A replica that has a vote may have missed the latest set of its own shard. If it takes over
  // without an election, no votes tell it that set.
  const bool took_over = sets_matter_ && promotion_ && !promotion_->elected;
  memory_.inherits = memory_.inherits || took_over;
  if (!memory_.admitted || !sets_matter_) {
    memory_.to_hear = 0;  // A new voter hears enough anyway.
    return;
  }
  // Only who was asked afterwards tells its sets.
  const bool must_hear = voters_ < before || took_over;
  if (must_hear || first_view_) lost_at_ = now;
  if (must_hear) {
    memory_.to_hear = std::max(memory_.to_hear, static_cast<uint32_t>((before + 1) / 2));
    heard_.clear();
  }
  if (memory_.to_hear == 1) memory_.to_hear = 0;
}

std::optional<Epoch> VoterAdmission::OnView(const ClusterView& view, bool sets_matter,
                                            Epoch current_epoch, Instant now) {
  const bool is_voter = view.IsVoter(view.self().id);
  const bool restarted = first_view_ && memory_.admitted;
  const VoterMemory before = first_view_ ? memory_ : VoterMemory();
  sets_matter_ = sets_matter;
  LookForLostVoters(view, now);
  if (memory_.admitted && !MustHear()) memory_.inherits = false;
  if (!is_voter) {
    memory_ = VoterMemory();
    waiting_.reset();
  } else if ((!is_voter_ && !restarted) || TakesPlace(view)) {
    memory_ = VoterMemory();
    memory_.inherits = promotion_ ? promotion_->elected || sets_matter : before.inherits;
    memory_.former = before.former;
    if (promotion_) memory_.former.reset();
    if (promotion_ && promotion_->was_admitted) memory_.former = promotion_->replaced;
    waiting_.emplace().since = now;
    waiting_->overruled = promotion_ && !promotion_->elected;
    waiting_->untold = sets_matter && memory_.inherits && !(promotion_ && promotion_->elected);
    waiting_->replaces =
        promotion_ ? promotion_->elected : first_view_ && view.self().slot_count > 0;
  }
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
  if (MustHear() && sent >= lost_at_ && view.IsVoter(voter.sender) && !voter.abstaining && agrees) {
    if (std::exchange(heard_count_, sets_->own()) != sets_->own()) heard_.clear();
    heard_.insert(voter.sender);
    if (heard_.size() + 1 >= memory_.to_hear) memory_.to_hear = 0;
  }
  if (!waiting_ || sent < waiting_->since) return std::nullopt;
  if (!view.IsVoter(voter.sender) && voter.sender != memory_.former) return std::nullopt;
  // Who owns no slots needs no lease.
  if (!confirms && !voter.abstaining && view.self().slot_count > 0) return std::nullopt;
  if (voter.vote_open || !agrees) return std::nullopt;
  if (waiting_->counts != sets_->own()) waiting_->told.clear();
  waiting_->counts = sets_->own();
  waiting_->told[voter.sender] = {voter.abstaining || voter.lost_voters, voter.inherits_vote};
  return Admit(view, current_epoch);
}

bool VoterAdmission::GiveUpLearning() {
  if (!sets_matter_ || (!waiting_ && !MustHear())) return false;
  memory_.gave_up = true;
  memory_.to_hear = 0;
  return true;
}

std::optional<Epoch> VoterAdmission::Admit(const ClusterView& view, Epoch current_epoch) {
  size_t told = 0, settled = 0;
  bool sets_lost = memory_.inherits;
  bool former_told = false;
  if (waiting_->counts == sets_->own()) {
    for (const auto& [node, teller] : waiting_->told) {
      told += view.IsVoter(node) ? 1 : 0;
      former_told = former_told || node == memory_.former;
      settled += teller.abstains ? 0 : 1;
      sets_lost = sets_lost || teller.inherits;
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
  // else can have voted, except those whose place they took: these may be a majority of their own.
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
