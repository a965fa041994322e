#include "metadata/voter_list.h"

#include <algorithm>
#include <iterator>
#include <vector>

namespace clusterkit::metadata {

int VoterList::Margin(absl::FunctionRef<bool(const MemberId&)> counts) const {
  int given = 0, halves = 0;
  for (const MemberId& id : ids) {
    if (counts(id)) ++(swap && swap->Has(id) ? halves : given);
  }
  return given + halves / 2 - static_cast<int>(votes() / 2 + 1);
}

VoterList VoterList::With(const MemberId& id) const {
  VoterList next(ids);
  next.ids.insert(std::ranges::lower_bound(next.ids, id), id);
  return next;
}

VoterList VoterList::Swapping(const MemberId& outgoing, const MemberId& incoming) const {
  VoterList next = With(incoming);
  next.swap = {outgoing, incoming};
  return next;
}

VoterList VoterList::Without(const MemberId& id) const {
  VoterList next(ids);
  std::erase(next.ids, id);
  return next;
}

bool VoterList::MayFollow(const VoterList& before) const {
  if (before.swap) {
    return *this == before || *this == before.Without(before.swap->outgoing) ||
           *this == before.Without(before.swap->incoming);
  }
  if (swap) return before.Has(swap->outgoing) && Without(swap->incoming) == before;
  std::vector<MemberId> changed;
  std::ranges::set_symmetric_difference(ids, before.ids, std::back_inserter(changed));
  return changed.size() <= 1;
}

}  // namespace clusterkit::metadata
