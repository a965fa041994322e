#include "clusterkit/voter_hearing.h"
#include "base/visits.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace clusterkit {
namespace {

uint32_t HalfOf(size_t voters) { return static_cast<uint32_t>((voters + 1) / 2); }

}  // namespace

void VoterHearing::OnView(const ClusterView& view, bool admitted, Instant now) {
  since_ = std::min(since_, now);  // After a restart.
  if (std::exchange(seats_version_, view.voters_version()) != view.voters_version()) {
    CountVisits(seats_.size());
    if (!std::ranges::equal(seats_, view.voters(), {}, &Seat::voter)) Follow(view, now);
  }
  self_ = Standing::kNoVoter;
  if (IsVoter(view.self().id)) {
    // What this node lacks as an heir is for VoterAdmission to wait for.
    self_ = admitted ? Standing::kAdmitted : Standing::kNewcomer;
    if (under_way()) lost_.was_admitted = admitted;
  }
  if (under_way() && HeardEnough()) End();
}

void VoterHearing::OnReplacedBySelf(const NodeId& voter) {
  std::erase_if(seats_, [&voter](const Seat& seat) { return seat.voter == voter; });
}

void VoterHearing::Begin(Instant now) {
  if (!under_way()) lost_.was_admitted = self_ == Standing::kAdmitted;
  lost_.to_hear = std::max(lost_.to_hear, HalfOf(seats_.size()));
  since_ = now;
  answers_.clear();
}

bool VoterHearing::IsVoter(const NodeId& node) const {
  return std::ranges::binary_search(seats_, node, {}, &Seat::voter);
}

bool VoterHearing::LosesVoters(const ClusterView& view) const {
  std::vector<ShardId> left, succeeded;
  for (const auto& [voter, shard] : seats_) {
    if (!view.IsVoter(voter) && voter != view.self().id) left.push_back(shard);
  }
  for (const NodeView* owner : view.slot_owners()) {
    if (!IsVoter(owner->id)) succeeded.push_back(owner->shard);
  }
  std::ranges::sort(left);
  std::ranges::sort(succeeded);
  return !std::ranges::includes(succeeded, left);
}

void VoterHearing::Follow(const ClusterView& view, Instant now) {
  const NodeId& self = view.self().id;
  const bool concerned = IsVoter(self) || view.IsVoter(self) || under_way();
  if (concerned && LosesVoters(view)) Begin(now);
  if (under_way() && KnowsWhoIsUnheard()) {
    std::vector<NodeId>& unheard = lost_.unheard;
    for (const Seat& seat : seats_) unheard.push_back(seat.voter);
    std::erase_if(unheard, [&](const NodeId& id) { return id == self || view.IsVoter(id); });
    std::ranges::sort(unheard);
    unheard.resize(std::min(unheard.size(), LostVoters::kMostUnheard));
  }
  seats_.clear();
  for (const NodeId& id : view.voters()) seats_.push_back({id, view.Find(id)->shard});
  answers_.clear();
}

VoterHearing::Standing VoterHearing::StandingOf(const Header& voter) {
  if (voter.abstaining) return voter.inherits_vote ? Standing::kHeir : Standing::kNewcomer;
  return voter.lost_voters ? Standing::kAdmitted : Standing::kSettled;
}

void VoterHearing::OnAnswer(const Header& teller, uint64_t counts, Instant sent) {
  if (!under_way() || sent < since_) return;
  if (std::exchange(counts_, counts) != counts) answers_.clear();
  // A new voter may have come too late to see the losses that the teller has seen.
  const bool lacks_sets = teller.inherits_vote || (teller.lost_voters && !lost_.was_admitted);
  if (IsVoter(teller.sender)) {
    answers_[teller.sender] = StandingOf(teller);
  } else if (!lacks_sets && KnowsWhoIsUnheard()) {
    std::erase(lost_.unheard, teller.sender);
  }
  if (HeardEnough()) End();
}

bool VoterHearing::HeardEnough() const {
  const auto count = [this](Standing wanted) {
    size_t nodes = self_ == wanted ? 1 : 0;
    for (const auto& [voter, standing] : answers_) nodes += standing == wanted ? 1 : 0;
    return nodes;
  };
  const size_t settled = count(Standing::kSettled);
  const size_t known = settled + count(Standing::kAdmitted);
  if (known >= lost_.to_hear) return true;
  // These have all heard enough. As many would admit a new voter.
  if (settled > 0 && settled >= HalfOf(seats_.size())) return true;
  // A newcomer was in no majority. If it counted, it and this node could wait for each other.
  const size_t may_know = lost_.unheard.size() + seats_.size() - count(Standing::kNewcomer);
  return KnowsWhoIsUnheard() && known >= HalfOf(may_know);
}

}  // namespace clusterkit
