// Which groups the pods have founded, and whether the world left them a choice.

#ifndef CLUSTERKIT_SRC_SIM_PODS_GROUP_WATCH_H_
#define CLUSTERKIT_SRC_SIM_PODS_GROUP_WATCH_H_

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "sim/pods/world.h"

namespace clusterkit::sim {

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
class GroupWatch {
 public:
  explicit GroupWatch(PodWorld& world) : world_(world) {}

  // Notes the metadata of the pod, and returns its group. Null: it is of no group.
  const FoundedGroup* Look(Pod& pod);
  // Why these two groups should not both have come to be. Empty: the world forced that.
  static std::string WhyAvoidable(const FoundedGroup& one, const FoundedGroup& other);
  // The members of its group that this pod can hear now, with itself.
  std::vector<const Pod*> HeardBy(const Pod& pod) const;

 private:
  struct Seen {
    record::VersionPtr version;
    const FoundedGroup* member_of = nullptr;
    Instant member_since;
  };

  const FoundedGroup& GroupOf(const Pod& pod, const record::Version& version);
  void JudgeFounding(FoundedGroup& group) const;
  const Pod* PodOf(const NodeId& id);

  PodWorld& world_;
  std::deque<FoundedGroup> groups_;
  std::map<uint64_t, const FoundedGroup*> by_cluster_;
  std::map<NodeId, const Pod*> by_id_;
  std::map<const Pod*, Seen> seen_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_PODS_GROUP_WATCH_H_
