// The modes of a node's commands, and its live figures for operators. All types are plain values.

#ifndef CLUSTERKIT_NODE_STATUS_H_
#define CLUSTERKIT_NODE_STATUS_H_

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/message.h"
#include "clusterkit/replication_status.h"
#include "clusterkit/types.h"

namespace clusterkit {

// Faults that a host lets happen to its own node, for tests of the cluster around it.

// What arrives and is thrown away, as if it had been lost. Until it is set otherwise; not saved.
struct FaultInjection {
  // Indexed by MessageKind. Links are still greeted: only messages are lost.
  std::bitset<kMessageKinds> drop;
  // A message that is thrown away takes its link with it.
  bool close_link_on_drop = false;

  void Drop(MessageKind kind) { drop.set(static_cast<size_t>(kind)); }
  friend bool operator==(const FaultInjection&, const FaultInjection&) = default;
};

// Which links with a peer.
enum class LinksWith : uint8_t {
  kTo,    // That we dialled.
  kFrom,  // That it dialled.
  kAll,
};

enum class ResetMode : uint8_t {
  kSoft,  // Forget everybody, release slots, become an empty primary.
  kHard,  // Also a new identity and epoch zero.
};

// How a replica replaces its primary by command. Spec: "Manual failover".
enum class FailoverMode : uint8_t {
  // The primary pauses its writes, the replica catches up and is elected: nothing is lost.
  kCatchUp,
  // Stands for election at once, whatever the primary is doing. Needs a majority. What was not
  // replicated is lost, but no safe write is.
  kForce,
  // As kForce, but with a copy that may lack safe writes: for when all copies that have them are
  // gone for good. CopySet::tainted tells of it from then on.
  kElectAnyway,
  // Takes the slots without asking anybody. For when no majority is left; two sides of a partition
  // that both do it both serve. With a record it acts as kElectAnyway, and without a majority
  // Node::OverruleDataGuard must follow.
  kTakeover,
};

// Live figures of one known node, for operators.
struct NodeStatus {
  NodeView view;
  bool self = false;
  bool handshake = false;                  // MEET not answered yet; view.id is a placeholder.
  std::optional<absl::Duration> ping_age;  // Of the outstanding ping.
  std::optional<absl::Duration> pong_age;  // Since it last answered.
  int failure_reports = 0;                 // Unexpired, by others.
  Progress progress;
  Epoch shown_epoch;  // A replica shows its primary's config epoch.
  // Since this node last heard the peer on any link, or else since it began to ping the peer. The
  // beats of quick detection do not count. Unset for this node itself, during a handshake, and for
  // a peer that this node does not ping.
  std::optional<absl::Duration> silence = std::nullopt;
};

// An established link with a known node, for operators.
struct LinkStatus {
  LinkId link{};
  NodeId node;
  bool outbound = false;    // We dialled it.
  absl::Duration age;       // Since it was connected.
  size_t queued_bytes = 0;  // Waiting to be sent, as far as the transport can tell; filled by Node.
};

struct CoreStatus {
  Role role = Role::kPrimary;  // Of this node, as decided; views follow when that is durable.
  Epoch current_epoch, my_epoch;
  Epoch last_vote_epoch;
  std::vector<NodeStatus> nodes;  // Ascending by id, handshakes last.
  std::vector<LinkStatus> links;  // Ascending by node, ours before theirs.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_NODE_STATUS_H_
