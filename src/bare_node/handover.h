// Planned changes of the primary of a shard.

#ifndef CLUSTERKIT_BARE_NODE_HANDOVER_H_
#define CLUSTERKIT_BARE_NODE_HANDOVER_H_

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "clusterkit/event.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/replication_status.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "membership/effects.h"
#include "membership/node_table.h"
#include "membership/own_departure.h"

namespace clusterkit {

// A handover begins at the replica, by an operator's command, or at the primary, which is about to
// go and asks the replica to stand. Either way the primary's host stops executing writes, and the
// primary says how far its data came. The replica catches up to that point, and stands for election
// at once. If anything takes too long the primary goes on, and nothing has changed: it pauses for
// longer than the replica can win.
//
// This class is both ends of that. What it decides the caller carries out. Thread-compatible.
// Spec: "Manual failover"; docs/internals/rules.md, "Handing over".
class Handover {
 public:
  // Both arguments outlive this.
  Handover(const Options& options, OwnDeparture& departure)
      : options_(&options), departure_(&departure) {}

  // What the node knows at the moment of a call.
  struct Situation {
    const NodeTable& table;
    const ClusterView& view;
    const ReplicationStatus& replication;  // Of this node.
    // At the primary: the copies that may be elected, by the last set that a majority of the voters
    // has accepted, and by the last one that this node has. Some voters may go by the second.
    const CopySet& agreed;
    const CopySet& accepted;
    // This node may vote, and a majority of the voters has confirmed it lately.
    bool confirmed;
    Instant now;
  };

  // --- The replica ---------------------------------------------------------------------------
  struct Candidacy {
    NodeId primary;
    bool agreed;  // The primary has paused, and this node has all that the primary has.
    bool anyway;  // Safe writes may be lost.
    Instant until;
  };
  struct Next {
    Effects effects;
    std::optional<Candidacy> stand;  // This node is to stand for election now.
    bool gave_up = false;            // It is not to stand any more.
  };
  // This node is to replace `primary`. `force`: without asking the primary. `anyway`: that, and
  // whatever the voters know of the copy here. Without effect while the same handover is under way.
  Next Begin(const NodeId& primary, bool force, bool anyway, Instant now);
  // The primary's host executes no writes any more, and its data ends at `progress`.
  Effects OnPrimaryPaused(const NodeId& primary, const Progress& progress);
  Next AdvanceReplica(const Situation& situation);
  // The primary does not give way to this node: its pause had ended when it heard that this node
  // stands. The handover begins anew.
  Next OnPrimaryRefused(const NodeId& primary);
  // Ends the handover if one is under way, and lets the primary go on.
  Next GiveUp();
  // Ends it without a word: an operator begins anew.
  void Abandon() { failover_.reset(); }
  bool replaces_primary() const { return failover_.has_value(); }

  // --- The primary ---------------------------------------------------------------------------
  Effects OnPauseRequest(const Header& replica, const PauseRequest& request,
                         const Situation& situation);
  bool pausing() const { return pause_.has_value(); }  // The host is not to execute writes.
  // The successor stands for election, or will soon: this node is not to stand for its own place.
  bool GivesWay() const { return pause_ && pause_->electable; }
  // Writes pause, or this node is about to go: it must not take slots.
  bool busy() const { return pause_ || departing_; }
  // Writes pause, the host has said that it executes none, and the successor could be elected.
  bool Paused(const ReplicationStatus& replication) const {
    return pause_ && pause_->electable && replication.obeys_pause == pause_->number;
  }
  // Whether this node has paused for this replica, and the replica has all of the data.
  bool MayGiveWayTo(const Header& candidate, const ReplicationStatus& replication) const;

  // --- Leaving -------------------------------------------------------------------------------
  // This node is to hand over its slots, and then to stop or to leave the cluster, as `kind` says.
  // Not OK: nothing changed. A departure that is under way is replaced.
  absl::Status CheckMayDepart(Departure kind, const Situation& situation) const;
  Effects Depart(Departure kind, absl::Duration at_most, Instant now);
  using End = OwnDeparture::End;
  // Ends the pause and the departure that are under way, if there are any.
  End EndDeparture(absl::Status status);
  // `ties` count once this node owns no slots.
  End AdvancePrimary(const Situation& situation, OwnDeparture::Ties ties);

  // The host has reported. The replica waits to hear that the writes have paused.
  Effects OnReplicationReported(const ReplicationStatus& replication) const;
  // Requests that were lost are repeated; call it every tick.
  Effects Repeat(const ReplicationStatus& replication);
  Instant NextDeadline() const;

 private:
  // At the replica.
  struct Failover {
    NodeId primary;
    Instant until;
    std::optional<Progress> target;  // Where the primary paused.
    bool standing = false;
  };
  // At the primary.
  struct Pause {
    uint64_t number = 0;
    NodeId successor;
    Instant until;
    // The voters would elect the copy of the successor. That copy may have been left out of their
    // set just before the pause began.
    bool electable = true;
  };
  struct Wanted {  // A pause that could not begin yet.
    NodeId by;
    Instant until;
  };
  struct Departing {
    std::optional<NodeId> successor;
    Instant asked;
    absl::btree_set<NodeId> tried;
  };

  bool MayPauseFor(const NodeId& replica, const Situation& situation) const;
  absl::Duration LongestPause() const;
  void BeginPause(const NodeId& successor, absl::Duration at_most, Instant now, Effects& effects);
  void EndPause(Effects& effects);
  static bool MayBeElected(const Situation& situation, const NodeId& replica);
  bool MayElectSuccessor(const Situation& situation) const;
  std::optional<NodeId> BestSuccessor(const Situation& situation) const;
  bool NewVotersMayAsk(const Situation& situation) const;
  bool AnySuccessorLater(const Situation& situation) const;

  const Options* options_;
  OwnDeparture* departure_;
  std::optional<Failover> failover_;
  std::optional<Wanted> wanted_;
  std::optional<Pause> pause_;
  uint64_t last_pause_ = 0;
  std::optional<Departing> departing_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_HANDOVER_H_
