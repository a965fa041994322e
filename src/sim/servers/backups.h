// The backups with which the servers of a run can be started.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_BACKUPS_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_BACKUPS_H_

#include <cstdint>
#include <string_view>

#include "clusterkit/service/service.h"
#include "sim/servers/volume.h"

namespace clusterkit::sim {

class Backups {
 public:
  // `make` outlives this object and its results.
  Backups(const MakeMachines& make, uint64_t bytes) : make_(make), bytes_(bytes) {}

  // In "right", each of Load::UsualSlots() has that many bytes of ballast. In "other" each has half
  // as many, which the clients notice. "none" is no backup.
  InitialData Named(std::string_view name) const;

 private:
  const MakeMachines& make_;
  const uint64_t bytes_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_BACKUPS_H_
