#include "model/voter_list.h"

#include <algorithm>
#include <iterator>
#include <vector>

namespace clusterkit::record {

int VoterList::Margin(absl::FunctionRef<bool(const Seat&)> counts) const {
  int given = 0, halves = 0;
  for (const Seat& seat : seats) {
    if (counts(seat)) ++(swap && swap->Has(seat) ? halves : given);
  }
  return given + halves / 2 - static_cast<int>(votes() / 2 + 1);
}

VoterList VoterList::With(const Seat& seat) const {
  VoterList next(seats);
  next.seats.insert(std::ranges::lower_bound(next.seats, seat), seat);
  return next;
}

VoterList VoterList::Swapping(const Seat& outgoing, const Seat& incoming) const {
  VoterList next = With(incoming);
  next.swap = {outgoing, incoming};
  return next;
}

VoterList VoterList::Without(const Seat& seat) const {
  VoterList next(seats);
  std::erase(next.seats, seat);
  return next;
}

bool VoterList::MayFollow(const VoterList& before) const {
  if (before.swap) {
    return *this == before || *this == before.Without(before.swap->outgoing) ||
           *this == before.Without(before.swap->incoming);
  }
  if (swap) return before.Has(swap->outgoing) && Without(swap->incoming) == before;
  std::vector<Seat> changed;
  std::ranges::set_symmetric_difference(seats, before.seats, std::back_inserter(changed));
  return changed.size() <= 1;
}

}  // namespace clusterkit::record
