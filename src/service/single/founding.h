// How nodes that know each other's addresses become a cluster, without commands.

#ifndef CLUSTERKIT_SRC_SERVICE_SINGLE_FOUNDING_H_
#define CLUSTERKIT_SRC_SERVICE_SINGLE_FOUNDING_H_

#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"
#include "node/bootstrap/steps.h"

namespace clusterkit {

// The first nodes of a cluster. Each founder tells the others its place in its own list. If these
// places fit together they are the order of the founders, and otherwise their addresses are.
//
// Of N founders the first N / copies share the slots, and the others replicate them, each one that
// is as far away in the list as can be: so copies are on different machines, whether the list goes
// around the machines or not. A node that comes later, or without its former state, replicates
// where there are the fewest copies.
struct Founding {
  std::vector<Endpoint> founders;  // Buses.
  int copies = 2;                  // Of each shard's data.
  // The slots got their owners a moment ago, so founders that are unknown here may still turn up.
  bool patient = false;
  // The only founder has just started. If it has lost its state, its cluster is about to dial it.
  bool listens = false;
  bool allow_record = true;  // See Options. Otherwise only an operator gives a lost disk up.
};

using FoundingStep = std::variant<WaitForOthers, MeetNodes, TakeSlots, FollowPrimary, HasItsPlace>;

// The value of Service::kFounder for the node with this bus. Empty: the node is no founder.
std::optional<std::string> FounderTag(const Founding& founding, const Endpoint& self);

// The founders' addresses at which a member has to look for its peers, because it reaches no
// majority of the voters. All of them may have moved.
std::vector<Endpoint> FoundersToMeetAgain(const Founding& founding, const ClusterView& view);

// Keeps in `missing` the addresses at which a member has lost its link, and nobody has answered
// since. Members go on dialling these, or a founder that has lost its state would found another
// cluster.
void NoteMissingFounders(const Founding& founding, const ClusterView& view,
                         std::set<Endpoint>& missing);

// The id that this founder had before it lost its disk, if the founding or the first record waits
// for that id. Once there is a record, the controller removes failed members.
std::optional<NodeId> FormerSelf(const Founding& founding, const ClusterView& view);

// The new id of this replica's primary, if that founder has lost its disk and this replica knows
// of no term. Such a replica has confirmed no safe write, so it may follow the new id.
std::optional<NodeId> ReturnedPrimary(const Founding& founding, const ClusterView& view);

// Refuses the removal of a founder that the others wait for. `founders`: buses, if there is a list.
absl::Status CheckFoundingSpares(const std::vector<Endpoint>& founders, const ClusterView& view,
                                 const NodeId& leaving);

// What the node with this bus has to do next.
FoundingStep NextFoundingStep(const Founding& founding, const Endpoint& self,
                              const ClusterView& view);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_SINGLE_FOUNDING_H_
