#include "bare_node/failover_warning.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace clusterkit {
namespace {

// The primary of this node's shard, if the shard has a replica that is meant to replace it.
const NodeView* PrimaryWithCandidate(const ClusterView& view) {
  const bool has_candidate = std::ranges::any_of(view.shard_nodes(), [](const NodeView* node) {
    return node->role == Role::kReplica && !node->no_failover;
  });
  return has_candidate ? view.PrimaryOf(view.self().shard) : nullptr;
}

const char* WayToMoreVoters(const ClusterView& view, const Options& options) {
  if (view.record() != nullptr && options.max_voters < 3) {
    return "Set Options::max_voters to 3 or more on all nodes, and run three nodes at least";
  }
  if (view.record() != nullptr || options.voting != Voting::kWithSlots) {
    return "Run three nodes at least; the third may be a witness";
  }
  if (options.redis_peers) return "Only primaries with slots vote, so run three shards at least";
  return "By default only primaries with slots vote. Set Options::voting to Voting::kAlways on "
         "three nodes (or on two, beside a witness), or run three shards";
}

}  // namespace

std::optional<std::string> FailoverWarning::Check(const ClusterView& view, const Options& options,
                                                  Instant now) {
  const int voters = static_cast<int>(view.voters().size());
  const bool survives_any_voter = voters - 1 >= view.Quorum();
  const NodeView* primary = survives_any_voter ? nullptr : PrimaryWithCandidate(view);
  if (primary == nullptr || !view.IsVoter(primary->id)) {
    too_few_since_.reset();
    if (!survives_any_voter || !std::exchange(warned_, false)) return std::nullopt;
    return absl::StrCat("the cluster now has ", voters, " voters, which is enough for a failover");
  }
  if (!too_few_since_) too_few_since_ = now;
  if (now - *too_few_since_ < options.node_timeout || std::exchange(warned_, true)) {
    return std::nullopt;
  }
  return absl::StrCat("this shard cannot fail over: its primary is ",
                      voters == 1 ? "the only voter" : "one of only two voters",
                      ", and an election needs a majority of the voters. ",
                      WayToMoreVoters(view, options));
}

}  // namespace clusterkit
