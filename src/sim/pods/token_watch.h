// The tokens that the pods of one application have had.

#ifndef CLUSTERKIT_SRC_SIM_PODS_TOKEN_WATCH_H_
#define CLUSTERKIT_SRC_SIM_PODS_TOKEN_WATCH_H_

#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "clusterkit/grant.h"
#include "sim/pods/group_watch.h"

namespace clusterkit::sim {

// Checks `tokens-grow` and `one-clock-is-outvoted`.
class TokenWatch {
 public:
  TokenWatch(PodWorld& world, const GroupWatch& groups) : world_(world), groups_(groups) {}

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
  const GroupWatch& groups_;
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

#endif  // CLUSTERKIT_SRC_SIM_PODS_TOKEN_WATCH_H_
