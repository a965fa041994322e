// The figures of a group that status, the JSON, the metrics and the findings all go by.

#ifndef CLUSTERKIT_ADMIN_OVERVIEW_GROUP_SUMMARY_H_
#define CLUSTERKIT_ADMIN_OVERVIEW_GROUP_SUMMARY_H_

#include <optional>
#include <string>
#include <vector>

#include "admin/overview/overview.h"
#include "slots/partitions.h"

namespace clusterkit::admin {

struct GroupSummary {
  // An empty field is not known: the member has not been heard.
  struct Member {
    const Overview::Node* node = nullptr;
    SlotSet slots;      // That the metadata gives it.
    int served = 0;     // So many of them have it as a working owner now.
    int releasing = 0;  // So many it is to release in a planned move.
    std::optional<int> partitions, weight;
    bool yields = false, leaves = false;

    bool IsPresent() const { return IsOnline(*node) && !node->member().joins(); }
    bool TakesSlots() const {
      return IsPresent() && !yields && !leaves && node->own().failure().empty();
    }
    // "joining", "leaving", "yielding", or else its health.
    const char* StateWord() const;
  };

  std::vector<Member> members;  // In the order of the overview, with those that have failed.
  Partitions partitions;        // That the owners of the most slots have.
  bool partitions_differ = false;
  int living = 0;   // Members that are admitted, and have not failed.
  int unowned = 0;  // Slots that nobody may work on now. All of them without a majority.
  int fenced = 0;   // Slots that wait for the end of a lease.

  const Member* Find(const std::string& id) const;
};

// The result points into `overview`.
GroupSummary SummaryOfGroup(const Overview& overview);
// "none", "ok", or "trouble" if a member that has answered cannot use its arbiter.
const char* ArbiterWord(const Overview& overview);

}  // namespace clusterkit::admin

#endif  // CLUSTERKIT_ADMIN_OVERVIEW_GROUP_SUMMARY_H_
