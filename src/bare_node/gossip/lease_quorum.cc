#include "bare_node/gossip/lease_quorum.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/sweep.h"
#include "base/visits.h"

namespace clusterkit {
namespace {

constexpr absl::Duration kCountPause = absl::Microseconds(100);  // For each voter.

}  // namespace

void LeaseQuorum::OnVoterAnswered(const NodeId& voter, uint64_t counts, Instant sent) {
  if (sent < role_began_) return;
  auto [it, added] = answered_.try_emplace(voter, Answer{counts, sent});
  const Answer before = it->second;
  if (!added && sent >= it->second.sent) it->second = {counts, sent};
  const bool counted = std::ranges::binary_search(sets_->own_voters(), voter, {}, &Voter::id);
  const bool current = !latest_.empty() && sets_->own() == majority_of_;
  if (current && !counted) return;  // A replica has answered.
  if (!current || counts != majority_of_) {
    latest_.clear();
    uncounted_ = true;
    return;
  }
  const bool was_among = latest_.erase({before.sent, voter}) > 0;
  latest_.emplace(it->second.sent, voter);
  if (!was_among) latest_.erase(latest_.begin());
  majority_answered_ = latest_.begin()->first;
}

void LeaseQuorum::Untrack(const NodeId& node) { answered_.erase(node); }

bool LeaseQuorum::RemembersOnly(absl::FunctionRef<bool(const NodeId&)> known) const {
  return std::all_of(answered_.begin(), answered_.end(),
                     [known](const auto& answer) { return known(answer.first); });
}

void LeaseQuorum::CountOwnAnswer(bool counts) {
  if (own_answer_ != counts) majority_version_ = 0;
  own_answer_ = counts;
}

std::optional<Instant> LeaseQuorum::AnsweredByMajority(const ClusterView& view, Instant now) {
  // The set of voters lags the view by a moment, so the cache checks both.
  if (majority_version_ != view.voters_version() || majority_of_ != sets_->own() ||
      (uncounted_ && now >= next_count_)) {
    Recount(view);
    // While voters disagree on who votes, each answer asks for a count. Until the count, the lease
    // rests on older answers.
    const size_t voters = view.voters().size();
    next_count_ = voters > kSlice ? now + kCountPause * voters : Instant::InfinitePast();
  }
  if (!majority_answered_) return std::nullopt;
  return std::min(*majority_answered_, now);
}

void LeaseQuorum::Recount(const ClusterView& view) {
  CountVisits(answered_.size());
  majority_version_ = view.voters_version();
  majority_of_ = sets_->own();
  uncounted_ = false;
  std::vector<VoterSets::Answer> answers;
  for (const auto& [voter, answer] : answered_) {
    if (view.IsVoter(voter)) answers.push_back({voter, answer.counts, answer.sent});
  }
  if (own_answer_ && view.IsVoter(view.self().id)) {
    // This node's own answer is always current.
    answers.push_back({view.self().id, sets_->own(), Instant::InfiniteFuture()});
  }
  majority_answered_ = sets_->MajoritySince(answers);
  latest_.clear();
  const auto alike = [this](const auto& answer) { return answer.counts == majority_of_; };
  if (!majority_answered_ || !std::ranges::all_of(answers, alike) ||
      !std::ranges::equal(sets_->own_voters(), view.voters(), {}, &Voter::id)) {
    return;
  }
  for (const VoterSets::Answer& answer : answers) {
    latest_.emplace(answer.at, answer.voter);
    if (std::cmp_greater(latest_.size(), view.Quorum())) latest_.erase(latest_.begin());
  }
}

std::optional<Instant> LeaseQuorum::LeaseEnd(const ClusterView& view, Instant now) {
  if (gave_way_ && MayBeReplaced(view)) return std::nullopt;
  gave_way_.reset();
  const std::optional<Instant> sent = AnsweredByMajority(view, now);
  if (!sent) return std::nullopt;
  return *sent + options_->ServeLease();
}

bool LeaseQuorum::Confirmed(const ClusterView& view, Instant now) {
  std::optional<Instant> sent = AnsweredByMajority(view, now);
  return sent && now - *sent < options_->ServeLease();
}

void LeaseQuorum::BeginAnew(Instant now) {
  answered_.clear();
  latest_.clear();
  majority_version_ = 0;
  role_began_ = now;
}

void LeaseQuorum::OnVotedForSuccessor(const NodeId& successor, Instant until) {
  gave_way_ = GaveWay{successor, until};
}

bool LeaseQuorum::MayBeReplaced(const ClusterView& view) const {
  const NodeView* successor = view.Find(gave_way_->to);
  return successor != nullptr && successor->health != Health::kFail;
}

bool LeaseQuorum::MadeAnotherSuccessor(const ClusterView& view, const NodeId& candidate) const {
  if (!gave_way_ || gave_way_->to == candidate || view.voters().size() > 1) return false;
  return MayBeReplaced(view);
}

void LeaseQuorum::OnSuccessorSpoke(const Header& header, Instant asked) {
  if (!gave_way_ || gave_way_->to != header.sender) return;
  const bool lost = header.role == Role::kReplica && !header.taking_over;
  if (lost && asked > gave_way_->until) gave_way_.reset();
}

}  // namespace clusterkit
