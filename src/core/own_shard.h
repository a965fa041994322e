// OwnShard holds the engines that track this node's part in its shard, under any Decider.

#ifndef CLUSTERKIT_CORE_OWN_SHARD_H_
#define CLUSTERKIT_CORE_OWN_SHARD_H_

#include "engine/copy_exit.h"
#include "engine/copy_sets.h"
#include "engine/data_guard.h"
#include "engine/empty_shard.h"
#include "engine/handover.h"
#include "engine/own_copy.h"
#include "engine/replica_migration.h"
#include "engine/serving.h"
#include "engine/slot_marks.h"
#include "engine/slot_mover.h"

namespace clusterkit {

// OwnRole tells the engines that depend on the role when the role changes.
struct OwnShard {
  // `options` must outlive this object. Serving explains `restarted`.
  OwnShard(const Options& options, bool restarted, Instant now)
      : serving(options, restarted, now),
        data_guard(options),
        handover(options),
        copy(options),
        copy_sets(options),
        copy_exit(options),
        slot_marks(options),
        slot_mover(options),
        migration(options) {}

  Serving serving;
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

}  // namespace clusterkit

#endif  // CLUSTERKIT_CORE_OWN_SHARD_H_
