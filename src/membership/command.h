// The commands of a host that change the configuration. See Node for each.

#ifndef CLUSTERKIT_MEMBERSHIP_COMMAND_H_
#define CLUSTERKIT_MEMBERSHIP_COMMAND_H_

#include <variant>

#include "clusterkit/node_status.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"

namespace clusterkit {

namespace command {

struct AddSlots {
  SlotSet slots;
};
struct RemoveSlots {
  SlotSet slots;
};
struct CompleteImport {
  SlotSet slots;
};
struct FinishImport {
  SlotSet slots;
};
struct BindSlots {
  SlotSet slots;
  NodeId owner;
};
struct Replicate {
  NodeId primary;
};
struct Forget {
  NodeId node;
};
struct Reset {
  ResetMode mode;
};
struct Failover {
  FailoverMode mode;
  NodeId primary;
};
struct SetConfigEpoch {
  Epoch epoch;
};
struct BumpEpoch {};  // AlreadyExists: there was nothing to do.
struct OverruleDataGuard {};
struct Recover {
  RecoveryPlan plan;
};

}  // namespace command

using Command =
    std::variant<command::AddSlots, command::RemoveSlots, command::CompleteImport,
                 command::BindSlots, command::Replicate, command::Forget, command::Reset,
                 command::Failover, command::SetConfigEpoch, command::BumpEpoch,
                 command::OverruleDataGuard, command::FinishImport, command::Recover>;

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_COMMAND_H_
