// The state of the shard that a bare node is a copy of.

#ifndef CLUSTERKIT_BARE_NODE_OWN_SHARD_H_
#define CLUSTERKIT_BARE_NODE_OWN_SHARD_H_

#include "bare_node/copy_exit.h"
#include "bare_node/data_guard.h"
#include "bare_node/empty_shard.h"
#include "bare_node/handover.h"
#include "bare_node/own_copy.h"
#include "bare_node/replica_migration.h"
#include "bare_node/slot_marks.h"
#include "bare_node/slot_mover.h"
#include "membership/parts.h"
#include "membership/serving.h"
#include "metadata/copy_sets.h"

namespace clusterkit {

// These engines are the same with and without metadata. BareNode tells them when the role changes.
struct OwnShard {
  // The arguments outlive this object.
  OwnShard(const Options& options, const Parts& parts)
      : serving(parts.serving),
        data_guard(options),
        handover(options, parts.departure),
        copy(options),
        copy_sets(options),
        copy_exit(options),
        slot_marks(options),
        slot_mover(options),
        migration(options) {}

  Serving& serving;
  DataGuard data_guard;
  Handover handover;
  OwnCopy copy;
  CopySets copy_sets;
  CopyExit copy_exit;
  SlotMarks slot_marks;
  SlotMover slot_mover;
  ReplicaMigration migration;
  EmptyShard empty_shard;
};

class BareNode;
class SlotTransfers;

// What the parts of a bare node have, beside the parts of any node.
struct BareParts : Parts {
  const Parts& lasting;  // The same parts, for whatever may outlive this job.
  BareNode& node;
  OwnShard& shard;
  SlotTransfers& moves;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_OWN_SHARD_H_
