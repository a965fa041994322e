// The way around a broken link between a node and the controller.

#ifndef CLUSTERKIT_METADATA_RELAY_H_
#define CLUSTERKIT_METADATA_RELAY_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "membership/part.h"
#include "metadata/control_message.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

// Relay lets the voters pass reports to the controller, and commits back, for a node that the
// controller does not answer. It also vouches for a member that the controller cannot dial. So one
// broken link is no reason for another controller.
//
// A relayed report is no more than a late one, so no rule of safety depends on this class. Each
// map has at most one entry for each peer.
class Relay : private Part {
 public:
  Relay(const Parts& parts, MetadataStore& metadata)
      : Part(parts),
        detector_(parts.detector),
        heartbeats_(parts.heartbeats),
        metadata_(metadata) {}

  // --- At any node -------------------------------------------------------------------------------

  // This node has news for the controller. A ping shows whether the link works.
  void AskController();
  // Returns Report::unheard, and repeats the report while that is so.
  bool Advance(bool hosts_or_requests);

  // --- At a voter --------------------------------------------------------------------------------

  // Call it after the store has had the message, which has a report. `on_relayed` hears each report
  // that the message relays, and what its node has said before, or null.
  void OnMessage(const NodeId& peer, const ControlMessage& message,
                 absl::FunctionRef<void(const Report* before, const Report&)> on_relayed);
  void OnApplied();
  void Complete(ControlMessage& message, const NodeId& peer);
  void Untrack(const NodeId& peer);

  // --- At the controller -------------------------------------------------------------------------

  // Null: no voter has relayed a report of this node lately, or the node answers directly.
  const Report* ReportOf(const NodeId& node) const;
  std::vector<const Report*> Requesting() const;
  // How long a relayed report counts. A node that is relayed at all is heard within that time.
  absl::Duration Validity() const { return 4 * RepeatPause(); }

 private:
  struct Held {
    Relayed last;
    Instant at;
    bool returned = false;  // The report came from the node itself. See HasReturned().
  };
  // A time in which a peer that is not online here has kept sending reports.
  struct Speech {
    Instant first, last;
  };

  absl::Duration RepeatPause() const;
  bool IsFresh(const Held& held) const;
  bool FewVotersMiss(const NodeId& peer);  // This node counts as one that does.
  // Call it for each report of the peer.
  bool HasReturned(const NodeId& peer);

  FailureDetector& detector_;
  Heartbeats& heartbeats_;
  MetadataStore& metadata_;
  Instant controller_known_ = now_, repeated_at_ = now_;
  absl::btree_set<NodeId> unheard_;   // The peers whose last reports say so.
  absl::btree_set<NodeId> to_relay_;  // Those among them whose last reports are not passed on yet.
  absl::btree_map<NodeId, Held> held_;
  absl::btree_map<NodeId, Speech> speeches_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_RELAY_H_
