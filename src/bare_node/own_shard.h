// A bare node: one copy of one shard, whose data the program replicates itself.
//
// The node never sees the data. The program reports how far its copy has come, and the node tells
// it which role to play: primary, or replica of some other node. From those reports the engines of
// this folder decide whether the node may serve, which replica is fit to succeed it, when a
// handover is complete, and where a moving slot stands. Elections are held by gossip (gossip/), or
// asked of the controller (Candidacy) if the cluster has metadata.
//
// OwnShard holds the engines that are the same under both protocols. The nodes of groups and
// services have one too, for a shard without data, and use it mainly to stop and to leave.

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
#include "membership/serving.h"
#include "metadata/copy_sets.h"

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

#endif  // CLUSTERKIT_BARE_NODE_OWN_SHARD_H_
