// OwnShard holds the engines that track this node's part in its shard, under any Decider.

#ifndef CLUSTERKIT_CORE_OWN_SHARD_H_
#define CLUSTERKIT_CORE_OWN_SHARD_H_

#include "engine/shard/copy_exit.h"
#include "engine/shard/copy_sets.h"
#include "engine/shard/data_guard.h"
#include "engine/shard/empty_shard.h"
#include "engine/shard/handover.h"
#include "engine/shard/own_copy.h"
#include "engine/shard/replica_migration.h"
#include "engine/shard/serving.h"
#include "engine/shard/slot_marks.h"
#include "engine/shard/slot_mover.h"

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
