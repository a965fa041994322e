#include "clusterkit/voter_admission.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

namespace clusterkit {

// Whether a promoted node that had a vote before counts as a new voter. Where the node that it
// replaces loses its own vote, there is one voter less, and nodes differ on the number.
bool VoterAdmission::TakesPlace(const ClusterView& view) const {
  if (!promotion_) return false;
  const NodeView* replaced = view.Find(promotion_->replaced);
  return replaced == nullptr || replaced->voting == Voting::kWithSlots;
}

int VoterAdmission::SlotsOwned(const ClusterView& view) {
  const std::pair by(view.voters_version(), view.slots().AssignedCount());
  if (std::exchange(counted_by_, by) == by) return slots_owned_;
  slots_owned_ = 0;
  for (const NodeView* owner : view.slot_owners()) slots_owned_ += owner->slot_count;
  return slots_owned_;
}

// A node that meets the voters first and gets its slots afterwards has no term yet. A successor has
// a term, but brings no further slots.
bool VoterAdmission::JoinsCluster(const ClusterView& view) {
  if (view.node_count() == 1) {
    // A node that is alone may give up slots in order to join a cluster.
    most_slots_owned_ = 0;
    memory_.provisional = memory_.admitted && !memory_.gave_up && !MustHear() && !promotion_;
  }
  if (most_slots_owned_ == kSlotCount) return false;
  const int owned = SlotsOwned(view);
  if (owned <= most_slots_owned_) return false;
  most_slots_owned_ = owned;
  if (!memory_.provisional) return false;
  memory_.provisional = owned < kSlotCount;
  return !first_view_ && std::ranges::any_of(view.slot_owners(), [this](const NodeView* owner) {
    return owner->term.value != 0 && !hearing_.IsVoter(owner->id);
  });
}

std::vector<NodeId> VoterAdmission::FormerVoters() const {
  std::vector<NodeId> former = hearing_.lost().unheard;
  if (memory_.former) former.push_back(*memory_.former);
  return former;
}

VoterMemory VoterAdmission::memory() const {
  VoterMemory memory = memory_;
  memory.lost = hearing_.lost();
  return memory;
}

void VoterAdmission::FollowHearing(const ClusterView& view, Instant now) {
  // A replica that has a vote may have missed the latest set of its own shard. If it takes over
  // without an election, no votes tell it that set.
  const bool took_over = memory_.admitted && promotion_ && !promotion_->elected;
  if (took_over) hearing_.Begin(now);
  if (promotion_ && waiting_) hearing_.OnReplacedBySelf(promotion_->replaced);
  hearing_.OnView(view, memory_.admitted, now);
  if (!sets_matter_) hearing_.End();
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
  const bool joins = JoinsCluster(view) && sets_matter;
  // The voters that had safe writes may be the very ones that are lost.
  sets_matter_ = sets_matter || MustHear() || (sets_matter_ && waiting_);
  if (!is_voter) {
    // Others may still ask this node for its sets. They have to know what it lacks.
    memory_ = {.inherits = memory_.inherits && sets_matter};
    waiting_.reset();
  } else if ((!is_voter_ && !restarted) || TakesPlace(view) || joins) {
    BeginWaiting(view, now);
  }
  FollowHearing(view, now);
  is_voter_ = is_voter;
  first_view_ = false;
  promotion_.reset();
  if (!waiting_) return std::nullopt;
  const auto precedes = [&](const NodeView* node) {
    return node->role == Role::kPrimary && node->shard == view.self().shard &&
           node->id != view.self().id;
  };
  // Who has the only voter go on without its predecessor answers for that one, too.
  const bool overruled = waiting_->overruled || (memory_.gave_up && view.voters().size() == 1);
  waiting_->predecessor = !overruled && view.self().role == Role::kPrimary &&
                          std::ranges::any_of(view.shard_nodes(), precedes);
  return Admit(view, current_epoch);
}

std::optional<Epoch> VoterAdmission::OnAnswer(const ClusterView& view, const Header& voter,
                                              bool confirms, Instant sent, Epoch current_epoch) {
  if (!waiting_ && !MustHear()) return std::nullopt;
  if (!sets_->NamesVotersOf(voter.voters_digest, view)) return std::nullopt;
  // A doubt ends with an election, which may need the vote of this node. So a hearing does not wait
  // for the end of a doubt, nor does a new voter that an operator has told to go on.
  hearing_.OnAnswer(voter, sets_->own(), sent);
  const bool agrees =
      voter.voters_digest == sets_->own() || voter.voters_digest == 0 || memory_.gave_up;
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
  memory_.provisional = false;
  hearing_.End();
  return true;
}

std::optional<Epoch> VoterAdmission::Admit(const ClusterView& view, Epoch current_epoch) {
  if (view.slots().AssignedCount() == 0) return std::nullopt;
  const size_t others = view.voters().size() - 1;
  // Of an even number of voters two may be replaced at once. If half of the voters admitted each,
  // the two halves could go on without each other.
  const size_t needed = waiting_->replaces ? static_cast<size_t>(view.Quorum()) : others / 2 + 1;
  if (waiting_->told.size() < std::min(needed, others)) return std::nullopt;
  size_t told = 0, settled = 0, settled_voters = 0;
  bool voters_are_gone = memory_.inherits;
  bool former_told = false;
  if (waiting_->counts == sets_->own()) {
    for (const auto& [node, teller] : waiting_->told) {
      told += view.IsVoter(node) ? 1 : 0;
      former_told = former_told || node == memory_.former;
      settled += teller.abstains ? 0 : 1;
      settled_voters += !teller.abstains && view.IsVoter(node) ? 1 : 0;
      voters_are_gone = voters_are_gone || teller.misses_sets;
    }
  }
  // Where nobody else votes, only the voter that it replaced knows the sets.
  const bool ignorant = others == 0 && waiting_->untold && !former_told;
  if (MustHear() && settled < needed) return std::nullopt;
  const bool majority = !ignorant && settled >= std::min(needed, others);
  // Voters that abstain themselves know no more than this one. If all of them have told, nobody
  // else can have voted, except replaced and lost voters: these may be a majority of their own.
  // Unless half of the voters are settled, the sets that only those knew are lost. Then only an
  // operator can do without the sets.
  const bool sets_lost = sets_matter_ && voters_are_gone && settled_voters <= others / 2;
  if (!majority && (waiting_->predecessor || told < others || (sets_lost && !memory_.gave_up))) {
    return std::nullopt;
  }
  waiting_.reset();
  hearing_.End();
  memory_ = {.admitted = true,
             .gave_up = memory_.gave_up && (!majority || others == 0),
             .provisional = most_slots_owned_ < kSlotCount && !memory_.gave_up};
  return current_epoch;
}

}  // namespace clusterkit
