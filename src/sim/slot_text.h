// A slot of a state machine as a text, so that copies can be compared and histories checked.

#ifndef CLUSTERKIT_SRC_SIM_SLOT_TEXT_H_
#define CLUSTERKIT_SRC_SIM_SLOT_TEXT_H_

#include <optional>
#include <string>

#include "clusterkit/service/state_machine.h"
#include "clusterkit/sim/workload.h"
#include "sim/history.h"

namespace clusterkit::sim {

// All pieces of a slot as one text.
std::string TakeOut(StateMachine& machine, SlotId slot);

// For History::Call.
inline std::string RequestText(bool write, const std::string& data) {
  return (write ? "write " : "read ") + data;
}

// Whether the history of a slot is linearizable. `model` is a new state machine, which tells what a
// single machine would answer.
std::optional<Violation> CheckHistory(SlotId slot, const History& history, StateMachine& model);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SLOT_TEXT_H_
