// The load of slots, from the reports of hosts to the planner.

#ifndef CLUSTERKIT_CONTROLLER_ASSIGNMENT_LOAD_ESTIMATE_H_
#define CLUSTERKIT_CONTROLLER_ASSIGNMENT_LOAD_ESTIMATE_H_

#include <span>
#include <vector>

#include "controller/assignment/shares.h"
#include "metadata/owner_report.h"

namespace clusterkit::metadata {

// Condenses the loads of a member's slots into kMostLoadPieces at most. A slot with more than a
// thirty-second of the member's load is a piece of its own. `loads` has an entry for each slot.
std::vector<LoadPiece> Condense(const SlotSet& slots, std::span<const float> loads);

// The controller's knowledge. A slot keeps its load through a move, until its new owner has
// measured a whole interval. Thread-compatible.
class LoadEstimate {
 public:
  void Add(const SlotRuns& slots, Epoch config_epoch, const LoadReport& report);
  // A twentieth of the result is spread evenly, so that idle slots stay shared, too. A slot of
  // which nothing is known has the mean. Empty: there is no load.
  SlotLoads loads() const;

 private:
  std::vector<float> by_slot_;  // Negative: not known.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_CONTROLLER_ASSIGNMENT_LOAD_ESTIMATE_H_
