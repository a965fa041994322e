// The voters of one version of the metadata, and which of them make a quorum.

#ifndef CLUSTERKIT_METADATA_VOTER_LIST_H_
#define CLUSTERKIT_METADATA_VOTER_LIST_H_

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

namespace clusterkit::metadata {

// A node draws its `storage_id` when it begins to keep the metadata, and again whenever it may have
// forgotten a promise. So a node with a lost or restored disk is not the voter that it was.
struct MemberId {
  NodeId node;
  uint64_t storage_id = 0;
  friend auto operator<=>(const MemberId&, const MemberId&) = default;
};

// The two voters of a joint change.
struct VoterSwap {
  MemberId outgoing, incoming;
  bool Has(const MemberId& id) const { return id == outgoing || id == incoming; }
  friend bool operator==(const VoterSwap&, const VoterSwap&) = default;
};

// A quorum is a majority of the voters. During a swap it is a majority of the former list that is
// also a majority of the next one, which is to say that the two voters of the swap share one vote
// and must agree on it. So the other voters go on even if both of these fail.
//
// Model: SWAPS in verification/consensus.pml.
struct VoterList {
  VoterList() = default;
  VoterList(std::initializer_list<MemberId> ascending) : ids(ascending) {}
  explicit VoterList(std::vector<MemberId> ascending) : ids(std::move(ascending)) {}

  std::vector<MemberId>::const_iterator begin() const { return ids.begin(); }
  std::vector<MemberId>::const_iterator end() const { return ids.end(); }
  size_t size() const { return ids.size(); }
  bool Has(const MemberId& id) const { return std::ranges::binary_search(ids, id); }
  bool IsOutgoing(const MemberId& id) const { return swap && swap->outgoing == id; }
  // The votes that there are. A quorum has more than half of them.
  size_t votes() const { return ids.size() - (swap ? 1 : 0); }

  // How many of the voters that count may drop out, so that the others are still a quorum. It is
  // negative if they are no quorum.
  int Margin(absl::FunctionRef<bool(const MemberId&)> counts) const;
  bool IsQuorum(absl::FunctionRef<bool(const MemberId&)> counts) const {
    return Margin(counts) >= 0;
  }

  // REQUIRES: there is no swap, and the list lacks the new voter.
  VoterList With(const MemberId& id) const;
  VoterList Swapping(const MemberId& outgoing, const MemberId& incoming) const;
  // REQUIRES: there is no swap, or the voter is one of its two. The result has no swap.
  VoterList Without(const MemberId& id) const;
  // Whether this list is `before`, or results from it by one of the three functions above. Each
  // quorum of such a list shares a voter with each quorum of `before`.
  bool MayFollow(const VoterList& before) const;

  friend bool operator==(const VoterList&, const VoterList&) = default;

  std::vector<MemberId> ids;  // Ascending. Both voters of the swap are among them.
  std::optional<VoterSwap> swap;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_VOTER_LIST_H_
