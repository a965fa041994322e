// What the host tells the node about its replication.

#ifndef CLUSTERKIT_REPLICATION_STATUS_H_
#define CLUSTERKIT_REPLICATION_STATUS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/types.h"

namespace clusterkit {

// What the host knows of its data and its replication.
//
// From these reports the node computes how old a replica's copy is. Too old a copy does not stand
// for election; see Options::ReplicaValidity. The age of a copy is the time since the last byte
// from the present primary. It is infinite until the replication link to the present primary has
// been up once: after a start of the process, after a primary became a replica, and after a change
// of primary, nobody knows what the copy lacks.
struct ReplicationStatus {
  // How far the data here has come, whatever the role.
  Progress progress;
  // A replica: the node whose changes arrive here. Set it when the first bytes have arrived that
  // continue or replace the copy here, not when the connection is made. Empty while the link is
  // down. Name the node that the link really leads to: a report may be under way while the role or
  // the primary changes, and one about another node says nothing of the age of the copy.
  std::optional<NodeId> linked_to = std::nullopt;
  // A replica: time since the last byte arrived on the replication link, also in the report that
  // tells of its end. Without effect before the link to the present primary was up.
  absl::Duration since_last_io = absl::ZeroDuration();
  // A primary: the number of the WritePauseChanged that it obeys, so that `progress` stays as it is
  // until it is told otherwise; 0: it executes writes.
  uint64_t obeys_pause = 0;

  // --- Safe writes: docs/safe_writes.md ------------------------------------------------------
  // The number of the copy here; see CopyId. Zero: this host never has safe writes. One that has
  // had some reports the number also after Options::safe_writes was switched off.
  //
  // Draw a number at random when data begins anew: at the first start, when data was lost, and when
  // a full copy from the primary replaces what was here. Keep the number with the data. A host that
  // confirms what is only in memory draws a new number at each start, unless it has saved
  // everything at its end.
  uint64_t copy = 0;
  // A primary: what its replicas have confirmed. Of kMaxCopies replicas at most.
  std::vector<ConfirmedCopy> confirmed = {};
  // A primary: the number of the ShardCopies by which it judges from now on whether a write is
  // safe.
  uint64_t obeys_copies = 0;
  // A primary: the offset that must be safe before the oldest safe write can be acknowledged.
  // Empty: no safe write waits.
  std::optional<uint64_t> safe_write_waits = std::nullopt;
  // The host has yet to find out whether its data went back in time. If this node is elected, it
  // proposes no set meanwhile, which would leave out the copies that could show the loss.
  bool data_unverified = false;

  // The union rules out the default; a new member has to be named here.
  friend bool operator==(const ReplicationStatus& a, const ReplicationStatus& b) {
    return a.progress == b.progress && a.linked_to == b.linked_to &&
           a.since_last_io == b.since_last_io && a.obeys_pause == b.obeys_pause &&
           a.copy == b.copy && a.confirmed == b.confirmed && a.obeys_copies == b.obeys_copies &&
           a.safe_write_waits == b.safe_write_waits && a.data_unverified == b.data_unverified;
  }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_REPLICATION_STATUS_H_
