#include "core/record/token_base.h"

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "engine/seeds/arbitration.h"
#include "engine/seeds/heritage.h"

namespace clusterkit::record {

bool TokenBase::Advance(HeardFrom reached, Proposal& proposal) {
  caught_up_ = caught_up_ || CatchUp(proposal);
  if (!caught_up_) return false;
  for (const Member& member : metadata_.content().members) {
    const Report* report = reached(member.seat.node);
    if (report != nullptr && report->heritage &&
        !HasInherited(proposal.content(), metadata_.applied().cluster, *report->heritage))
      proposal.Inherit(*report->heritage);
  }
  return true;
}

bool TokenBase::CatchUp(Proposal& proposal) {
  // An arbiter needs no clock, and a leap of the tokens would have to wait for it.
  if (platform_.arbitration.MandateOf(metadata_.applied().cluster, now_)) return true;
  std::vector<uint64_t> clocks{platform_.process.Clock()};
  bool all_spoke = true, alone = true;
  for (const Member& member : metadata_.content().members) {
    const KnownNode* node = table_.Find(member.seat.node);
    if (node == nullptr || node == &self() || node->health != Health::kOnline) continue;
    const bool spoke = metadata_.ReportOf(node->id) != nullptr;
    all_spoke = all_spoke && spoke;
    alone = alone && !spoke;
    if (const std::optional<uint64_t> clock = metadata_.ClockOf(node->id)) clocks.push_back(*clock);
  }
  // Of three clocks, one that is wrong moves the median neither way.
  if (clocks.size() < 3 && !all_spoke && now_ - began_ < options_.node_timeout) return false;
  // One clock decides only for a node that is alone.
  if (clocks.size() > 1 || alone) proposal.RaiseTokens(AgreedTime(std::move(clocks)));
  return true;
}

}  // namespace clusterkit::record
