// The tokens that the pods of one application have had.

#ifndef CLUSTERKIT_SIM_PODS_TOKEN_CHECKER_H_
#define CLUSTERKIT_SIM_PODS_TOKEN_CHECKER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "clusterkit/group_handle.h"
#include "sim/pods/world.h"

namespace clusterkit::sim {

// Which groups the pods have founded, and whether the world left them a choice.

// A founding, with all generations that follow from it.
struct FoundedGroup {
  size_t number = 0;  // Counts the foundings.
  int app = 0;
  std::vector<const Pod*> founders;
  Instant seen_at;       // When a pod first had its metadata.
  Instant not_before;    // Its founders read their clocks after this time.
  bool too_few = false;  // Its founders were fewer than they had to expect.
  // By the numbers of other groups: which member of that group the founders had to wait for.
  std::map<size_t, std::string> overlooked;
};

// The metadata only tells to which group a pod belongs. Checks `applications-stay-apart`.
class GroupChecker {
 public:
  explicit GroupChecker(PodWorld& world) : world_(world) {}

  // Notes the metadata of the pod, and returns its group. Null: it is of no group.
  const FoundedGroup* Look(Pod& pod);
  // Why these two groups should not both have come to be. Empty: the world forced that.
  static std::string WhyAvoidable(const FoundedGroup& one, const FoundedGroup& other);
  // The members of its group that this pod can hear now, with itself.
  std::vector<const Pod*> HeardBy(const Pod& pod) const;

 private:
  struct Seen {
    metadata::VersionPtr version;
    const FoundedGroup* member_of = nullptr;
    Instant member_since;
  };

  const FoundedGroup& GroupOf(const Pod& pod, const metadata::Version& version);
  void JudgeBootstrap(FoundedGroup& group) const;
  const Pod* PodOf(const NodeId& id);

  PodWorld& world_;
  std::deque<FoundedGroup> groups_;
  std::map<uint64_t, const FoundedGroup*> by_cluster_;
  std::map<NodeId, const Pod*> by_id_;
  std::map<const Pod*, Seen> seen_;
};

// Checks `tokens-grow` and `one-clock-is-outvoted`.
class TokenChecker {
 public:
  TokenChecker(PodWorld& world, const GroupChecker& groups) : world_(world), groups_(groups) {}

  void OnGained(const Pod& pod, const FoundedGroup& group, const Grant& grant);
  // The pod still has a token of the group in which it has gained last.
  void OnOwning(const Pod& pod) { pasts_[&pod].owned_at = world_.now(); }
  void WatchControllers(int app);  // Call it often.
  // All disks have gone back in time.
  void OnRestore() { restored_at_ = world_.now(); }
  // Why this token of the group shows that it has not taken over a merged group. Empty: it has.
  std::string WhyTooSmall(const FoundedGroup& group, uint64_t token) const;

 private:
  struct Gain {
    Instant at;
    const Pod* pod;
    const FoundedGroup* group;
    Grant grant;
  };
  struct Past {
    const FoundedGroup* group = nullptr;
    Instant owned_at;
  };

  void NoteClocks(const std::vector<const Pod*>& compared);
  void Inherit(const Pod& pod, const Past& past, const FoundedGroup& group);
  void JudgeFall(const Gain& before, const Gain& gain);

  PodWorld& world_;
  const GroupChecker& groups_;
  std::vector<Gain> gains_;
  std::map<const Pod*, Past> pasts_;
  // The greatest token that members have brought along from other groups.
  std::map<const FoundedGroup*, uint64_t> inherited_;
  Instant restored_at_ = Instant::InfinitePast();
  // When each term began, by its controller and cluster: a restored pod uses a term's number again.
  std::map<std::tuple<const Pod*, uint64_t, uint64_t>, Instant> terms_;
  // Founders or a new controller have had too few right clocks to outvote the wrong one.
  bool clock_has_decided_ = false;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_PODS_TOKEN_CHECKER_H_
