// What the pods of one application know of each other.

#ifndef CLUSTERKIT_SIM_PODS_ROSTER_CHECKER_H_
#define CLUSTERKIT_SIM_PODS_ROSTER_CHECKER_H_

#include <map>
#include <string>
#include <vector>

#include "sim/pods/owner_checker.h"

namespace clusterkit::sim {

// Checks Members(), OwnerOf() and `on_members` for `comes-to-rest`.
class RosterChecker {
 public:
  RosterChecker(PodWorld& world, const OwnerChecker& owners) : world_(world), owners_(owners) {}

  void OnMembers(const Pod& pod, const std::vector<MemberInfo>& members) { heard_[&pod] = members; }
  // Empty: each of these running pods lists exactly them, and knows which slots each owns.
  std::string WhyUnsettled(const std::vector<Pod*>& pods) const;

 private:
  MemberInfo TruthOf(const Pod& pod, const Pod& viewer) const;
  std::string WhyOwnerIsUnknown(const Pod& owner, const Pod& viewer) const;

  PodWorld& world_;
  const OwnerChecker& owners_;
  std::map<const Pod*, std::vector<MemberInfo>> heard_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_PODS_ROSTER_CHECKER_H_
