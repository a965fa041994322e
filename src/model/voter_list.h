// The voters of one version of the metadata, and which of them make a quorum.

#ifndef CLUSTERKIT_SRC_MODEL_VOTER_LIST_H_
#define CLUSTERKIT_SRC_MODEL_VOTER_LIST_H_

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "clusterkit/types.h"

namespace clusterkit::record {

// A node draws its `life` when it begins to keep the metadata, and again whenever it may have
// forgotten a promise. So a node with a lost or restored disk is not the voter that it was.
struct Seat {
  NodeId node;
  uint64_t life = 0;
  friend auto operator<=>(const Seat&, const Seat&) = default;
};

// The two voters of a joint change.
struct VoterSwap {
  Seat outgoing, incoming;
  bool Has(const Seat& seat) const { return seat == outgoing || seat == incoming; }
  friend bool operator==(const VoterSwap&, const VoterSwap&) = default;
};

// A quorum is a majority of the seats. During a swap it is a majority of the former list that is
// also a majority of the next one, which is to say that the two voters of the swap share one vote
// and must agree on it. So the other voters go on even if both of these fail.
//
// Model: SWAPS in verification/consensus.pml.
struct VoterList {
  VoterList() = default;
  VoterList(std::initializer_list<Seat> ascending) : seats(ascending) {}
  explicit VoterList(std::vector<Seat> ascending) : seats(std::move(ascending)) {}

  std::vector<Seat>::const_iterator begin() const { return seats.begin(); }
  std::vector<Seat>::const_iterator end() const { return seats.end(); }
  size_t size() const { return seats.size(); }
  bool Has(const Seat& seat) const { return std::ranges::binary_search(seats, seat); }
  bool IsOutgoing(const Seat& seat) const { return swap && swap->outgoing == seat; }
  // The votes that there are. A quorum has more than half of them.
  size_t votes() const { return seats.size() - (swap ? 1 : 0); }

  // How many of the voters that count may drop out, so that the others are still a quorum. It is
  // negative if they are no quorum.
  int Margin(absl::FunctionRef<bool(const Seat&)> counts) const;
  bool IsQuorum(absl::FunctionRef<bool(const Seat&)> counts) const { return Margin(counts) >= 0; }

  // REQUIRES: there is no swap, and the list lacks the new seat.
  VoterList With(const Seat& seat) const;
  VoterList Swapping(const Seat& outgoing, const Seat& incoming) const;
  // REQUIRES: there is no swap, or the seat is one of its two. The result has no swap.
  VoterList Without(const Seat& seat) const;
  // Whether this list is `before`, or results from it by one of the three functions above. Each
  // quorum of such a list shares a voter with each quorum of `before`.
  bool MayFollow(const VoterList& before) const;

  friend bool operator==(const VoterList&, const VoterList&) = default;

  std::vector<Seat> seats;  // Ascending. Both voters of the swap are among them.
  std::optional<VoterSwap> swap;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_MODEL_VOTER_LIST_H_
