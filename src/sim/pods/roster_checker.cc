#include "sim/pods/roster_checker.h"

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "sim/pods/process.h"

namespace clusterkit::sim {

MemberInfo RosterChecker::TruthOf(const Pod& pod, const Pod& viewer) const {
  MemberInfo truth{pod.machine->node()->view()->self().id,
                   {pod.address, PodWorld::kPort},
                   world_.setup().metadata,
                   &pod == &viewer};
  if (world_.setup().zones > 0)
    truth.metadata[NodeDetails::kZone] = OptionsOfPod(world_.setup(), pod).zone;
  return truth;
}

std::string RosterChecker::WhyOwnerIsUnknown(const Pod& owner, const Pod& viewer) const {
  const GroupHandle member = viewer.Member();
  const MemberInfo truth = TruthOf(owner, viewer);
  for (const SlotRange& run : owners_.SlotsOf(owner).Ranges()) {
    for (const SlotId slot : {run.first, run.last}) {
      const bool is_number = slot.value < member.partitions();
      const auto told = is_number ? member.OwnerOfPartition(slot.value) : member.OwnerOf(slot);
      if (told == nullptr || *told != truth)
        return absl::StrCat(viewer.name, " does not know that ", owner.name, " owns ", slot.value);
    }
  }
  return "";
}

std::string RosterChecker::WhyUnsettled(const std::vector<Pod*>& pods) const {
  for (const Pod* viewer : pods) {
    const std::vector<MemberInfo> listed = viewer->Member().Members();
    if (listed != heard_.at(viewer)) return viewer->name + " has not heard of its list of members";
    // A member whose program hangs has no slots, and is still a member.
    const size_t hung = std::ranges::count_if(world_.Living(viewer->app), [this](const Pod* pod) {
      return pod->IsAwake() && pod->side == 0 && pod->hung_until == Instant::InfiniteFuture();
    });
    if (listed.size() != pods.size() + hung || !std::ranges::is_sorted(listed, {}, &MemberInfo::id))
      return absl::StrCat(viewer->name, " lists ", listed.size(), " members of ", pods.size());
    for (const Pod* pod : pods) {
      if (!std::ranges::contains(listed, TruthOf(*pod, *viewer)))
        return absl::StrCat(viewer->name, " lacks ", pod->name, ", its address or its metadata");
      if (std::string why = WhyOwnerIsUnknown(*pod, *viewer); !why.empty()) return why;
    }
  }
  return "";
}

}  // namespace clusterkit::sim
