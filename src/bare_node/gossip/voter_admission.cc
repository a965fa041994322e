#include "bare_node/gossip/voter_admission.h"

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

std::vector<NodeId> VoterAdmission::FormerVoters() const {
  return memory_.former ? std::vector{*memory_.former} : std::vector<NodeId>();
}

void VoterAdmission::BeginWaiting(const ClusterView& view, Instant now) {
  const VoterMemory before = first_view_ ? memory_ : VoterMemory();
  memory_ = VoterMemory();
  memory_.inherits = promotion_ ? promotion_->elected : before.inherits;
  memory_.former = before.former;
  if (promotion_) memory_.former.reset();
  if (promotion_ && promotion_->was_admitted) memory_.former = promotion_->replaced;
  waiting_.emplace().since = now;
  waiting_->overruled = promotion_ && !promotion_->elected;
  waiting_->replaces = promotion_ ? promotion_->elected : first_view_ && view.self().slot_count > 0;
}

std::optional<Epoch> VoterAdmission::OnView(const ClusterView& view, Epoch current_epoch,
                                            Instant now) {
  const bool is_voter = view.IsVoter(view.self().id);
  const bool restarted = first_view_ && memory_.admitted;
  if (!is_voter) {
    memory_ = {};
    waiting_.reset();
  } else if ((!is_voter_ && !restarted) || TakesPlace(view)) {
    BeginWaiting(view, now);
  }
  is_voter_ = is_voter;
  first_view_ = false;
  promotion_.reset();
  if (!waiting_) return std::nullopt;
  const auto precedes = [&](const NodeView* node) {
    return node->role == Role::kPrimary && node->shard == view.self().shard &&
           node->id != view.self().id;
  };
  waiting_->predecessor = !waiting_->overruled && view.self().role == Role::kPrimary &&
                          std::ranges::any_of(view.shard_nodes(), precedes);
  return Admit(view, current_epoch);
}

std::optional<Epoch> VoterAdmission::OnAnswer(const ClusterView& view, const Header& voter,
                                              bool confirms, Instant sent, Epoch current_epoch) {
  if (!waiting_ || sent < waiting_->since) return std::nullopt;
  const bool agrees = voter.voters_digest == sets_->own() || voter.voters_digest == 0;
  if (!view.IsVoter(voter.sender) && voter.sender != memory_.former) return std::nullopt;
  // Who owns no slots needs no lease.
  if (!confirms && !voter.abstaining && view.self().slot_count > 0) return std::nullopt;
  if (voter.vote_open || !agrees) return std::nullopt;
  if (waiting_->counts != sets_->own()) waiting_->told.clear();
  waiting_->counts = sets_->own();
  waiting_->told[voter.sender] = voter.abstaining;
  return Admit(view, current_epoch);
}

std::optional<Epoch> VoterAdmission::Admit(const ClusterView& view, Epoch current_epoch) {
  if (view.slots().AssignedCount() == 0) return std::nullopt;
  const size_t others = view.voters().size() - 1;
  // Of an even number of voters two may be replaced at once. If half of the voters admitted each,
  // the two halves could go on without each other.
  const size_t needed = waiting_->replaces ? static_cast<size_t>(view.Quorum()) : others / 2 + 1;
  if (waiting_->told.size() < std::min(needed, others)) return std::nullopt;
  size_t told = 0, settled = 0;
  if (waiting_->counts == sets_->own()) {
    for (const auto& [node, abstains] : waiting_->told) {
      told += view.IsVoter(node) ? 1 : 0;
      settled += abstains ? 0 : 1;
    }
  }
  // Voters that abstain themselves know no more than this one. If all of them have told, nobody
  // else can have voted, except a predecessor.
  if (settled < std::min(needed, others) && (waiting_->predecessor || told < others))
    return std::nullopt;
  waiting_.reset();
  memory_ = {.admitted = true};
  return current_epoch;
}

}  // namespace clusterkit
