#include "clusterkit/voter_hearing.h"

#include <algorithm>
#include <iterator>

namespace clusterkit {
namespace {

uint32_t HalfOf(size_t voters) { return static_cast<uint32_t>((voters + 1) / 2); }

std::vector<NodeId> Without(const std::vector<NodeId>& all, const std::vector<NodeId>& some) {
  std::vector<NodeId> rest;
  std::set_difference(all.begin(), all.end(), some.begin(), some.end(), std::back_inserter(rest));
  return rest;
}

}  // namespace

void VoterHearing::OnVoters(const std::vector<NodeId>& voters, bool hear_anyway, Instant now) {
  since_ = std::min(since_, now);  // After a restart.
  if (voters.size() < voters_.size() || hear_anyway) {
    to_hear_ = std::max(to_hear_, HalfOf(voters_.size()));
    since_ = now;
    answers_ = {};
  }
  if (voters != voters_) Follow(voters);
  if (to_hear_ <= 1) End();  // This node knows its own sets.
}

void VoterHearing::Follow(const std::vector<NodeId>& voters) {
  const std::vector<NodeId> gone = Without(voters_, voters);
  lost_ += gone.size();
  for (const NodeId& voter : gone) added_.erase(voter);
  if (gone.empty() && !voters_.empty()) {
    for (const NodeId& voter : Without(voters, voters_)) added_.insert(voter);
  }
  voters_ = voters;
}

void VoterHearing::OnAnswer(const Header& voter, uint64_t counts, Instant sent) {
  if (to_hear_ == 0 || sent < since_) return;
  if (answers_.counts != counts) answers_ = {};
  answers_.counts = counts;
  if (!voter.abstaining) {
    answers_.admitted.insert(voter.sender);
    answers_.newcomers.erase(voter.sender);
    added_.erase(voter.sender);
  } else if (!voter.inherits_vote && added_.contains(voter.sender)) {
    answers_.newcomers.insert(voter.sender);
  }
  if (HeardEnough()) End();
}

bool VoterHearing::HeardEnough() const {
  const size_t known = answers_.admitted.size() + 1;
  if (known >= to_hear_) return true;
  // A newcomer was in no majority. If it counted, it and this node could wait for each other.
  return !resumed_ && known >= HalfOf(lost_ + voters_.size() - answers_.newcomers.size());
}

void VoterHearing::End() {
  to_hear_ = 0;
  resumed_ = false;
  lost_ = 0;
}

}  // namespace clusterkit
