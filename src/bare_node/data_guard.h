// Whether a primary that lost its data may serve.

#ifndef CLUSTERKIT_BARE_NODE_DATA_GUARD_H_
#define CLUSTERKIT_BARE_NODE_DATA_GUARD_H_

#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "membership/node_table.h"

namespace clusterkit {

// A primary comes back from a crash without its data, or with an old snapshot. One of its replicas
// may have more. So the primary does not serve while a replica has more, or has not told yet, and
// asks the replicas that have more to stand for election. If no replica has more, the primary
// serves what it has, as the data from now on. With safe writes the voters know which copies have
// all of them, and no other copy is served without an operator's word.
//
// A primary whose host steps down is guarded in the same way, and the host names the successors.
//
// Beside redis-servers there is no guard, and no new history. The answers of their voters do not
// tell this node whether it was replaced, and a new history would outbid its successor.
//
// Thread-compatible.
class DataGuard {
 public:
  explicit DataGuard(const Options& options) : options_(&options) {}  // Outlives this.

  // What the host says of the data of this node's slots; see Node::ReportDataPresent.
  void OnReport(bool present) {
    present_ = present;
    if (!present || !waives_safe_writes_) EndOverruling();
  }
  // See Node::StepDown; without a value, Node::CancelStepDown. True if the node begins to step
  // down.
  bool OnStepDown(const std::optional<std::vector<NodeId>>& successors);
  bool steps_down() const { return active() && successors_.has_value(); }
  // An operator decides that this node serves what it has.
  absl::Status Overrule();
  bool overruled() const { return overruled_; }
  // This node is a primary or a replica anew. What the host said was about its former slots.
  void OnNewRole() {
    successors_.reset();
    stepped_down_ = false;
    OnCopyAccepted();
  }
  // The copy here counts as the data of the shard, and needs no word of an operator any more.
  void OnCopyAccepted() {
    present_ = true;
    EndOverruling();
  }

  // Which copies have all safe writes the voters know.
  enum class SafeWrites : uint8_t {
    kThere,  // The copy here does, or the shard has no safe writes.
    // Another one does. A primary without its data then does not go on by itself, even if nobody
    // else has more.
    kMissing,
  };
  struct Decision {
    bool changed = false;         // active() or successor() did.
    bool begins_history = false;  // The node goes on without all of its data.
    std::vector<NodeId> ask;      // These replicas are to stand for election.
    bool silent = false;          // No successor can be asked: the node is to answer no pings.
  };
  struct Authority {
    bool confirmed;  // A majority of the voters has lately taken this node for the owner of its
                     // slots.
    bool serves;     // This node holds a lease.
    SafeWrites safe_writes = SafeWrites::kThere;
  };
  // Call it when anything has changed, and from time to time. `own`: how far the data here has
  // come.
  Decision Advance(const NodeTable& table, const ClusterView& view, const Progress& own,
                   const Authority& authority, Instant now);

  // Whether this replica acts on its primary's request to stand, which the primary repeats. A node
  // that has lately stepped down lets the other replicas go first, because two faulty nodes would
  // otherwise pass the shard back and forth. If the primary has lost data, this node yields only to
  // replicas that may be as fresh. Without safe writes the freshest replica always goes first.
  bool HeedsStandRequest(const NodeTable& table, const ClusterView& view, const Progress& own,
                         const Header& request, Instant now);

  // This node must not serve its slots.
  bool active() const { return stage_ != Stage::kOff; }
  // The replica with the most data, of those that can stand.
  const std::optional<NodeId>& successor() const { return successor_; }

 private:
  enum class Stage : uint8_t {
    kOff,
    kWaiting,  // A replica has not told how much it has, or voters which copies there are.
    kActive,   // A replica has more.
  };
  struct Situation {
    Stage stage = Stage::kOff;
    std::optional<NodeId> successor;
    std::vector<NodeId> able;  // Have more, and can stand.
    bool silent = false;
  };
  Situation AssessSuccessors(const NodeTable& table) const;
  Situation Assess(const NodeTable& table, const ClusterView& view, const Progress& own,
                   SafeWrites safe_writes, Instant now) const;
  void EndOverruling() { overruled_ = waives_safe_writes_ = false; }

  const Options* options_;
  bool present_ = true;                            // As the host said last.
  std::optional<std::vector<NodeId>> successors_;  // While the host steps down.
  // Replicas may hold a request to stand, which only a greater config epoch makes void.
  bool stepped_down_ = false;
  Instant last_stepped_down_ = Instant::InfinitePast();  // Outlasts the role.
  // The config epoch of the primary that has last asked this node to stand, and when it began to.
  Epoch asked_in_;
  Instant first_asked_;
  bool overruled_ = false;
  // The operator has overruled the voters, too. Only the voters can end that, not the host.
  bool waives_safe_writes_ = false;
  std::optional<Instant> guarded_since_;
  bool goes_on_ = false;  // Without all of its data.
  Stage stage_ = Stage::kOff;
  std::optional<NodeId> successor_;
  Instant next_request_ = Instant::InfinitePast();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_DATA_GUARD_H_
