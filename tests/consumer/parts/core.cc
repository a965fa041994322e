// The engines alone, without a network, a disk or a clock: a slot map names the owner of a key.

#include <cstdio>

#include "clusterkit/slot.h"
#include "clusterkit/slot_map.h"

int main() {
  namespace ck = clusterkit;

  ck::NodeId owner;
  owner.bytes[0] = 1;
  const ck::SlotId slot = ck::SlotForKey("a key");
  ck::SlotMap map;
  if (!map.Assign(ck::SlotSet::Of({slot, slot}), owner).ok() || map.CountOf(owner) != 1) return 1;
  std::printf("core: slot %d is served by %s\n", slot.value, owner.ToHex().c_str());
}
