// The service of a campaign that is given none.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_REGISTERS_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_REGISTERS_H_

#include "clusterkit/sim/servers.h"

namespace clusterkit::sim {

// Each slot holds a text. A write replaces it, and is answered with the former text.
void UseRegisters(SimulatedService& service);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_REGISTERS_H_
