// The connections of a node and when to make new ones. Knows nothing of what is said on them.

#ifndef CLUSTERKIT_MEMBERSHIP_LINKS_H_
#define CLUSTERKIT_MEMBERSHIP_LINKS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

struct Link {
  enum class Phase : uint8_t {
    kDialing,   // Outbound, not connected yet.
    kGreeting,  // Connected, the peer's hello is missing.
    kReady,
  };
  LinkId id{};
  bool outbound = false;
  Phase phase = Phase::kDialing;
  std::string remote_host;       // Dialled, or as the transport saw it.
  uint16_t remote_port = 0;      // Outbound only.
  std::optional<NodeId> target;  // Outbound: the node that was dialled; empty for a MEET.
  std::optional<NodeId> peer;    // Once ready.
  uint64_t incarnation = 0;      // Of the peer.
  uint64_t features = 0;         // Common to both.
  Instant since;                 // Opened or connected.
  Instant heard;                 // When the last message came. Unset before the first.
  std::string own_host;          // Under which the peer dialled or sees this node.
  // An outbound link without a target hopes to find this node. See AddressLeads.
  std::optional<NodeId> lead_to;
  bool by_seed = false;  // The SeedDialer has dialled it.
  // As far as the transport tells: the host of this end, and Hello::socket.
  std::string local_host;
  uint64_t socket = 0;
  bool proxied = false;  // The two ends see different addresses.
  // If the link ends as LinkDownCause::kClosed and without a goodbye, the peer holds no lease.
  bool close_is_proof = false;
  bool said_goodbye = false;  // This node has.
  // Digests of the last full claim and of the last details sent on it.
  std::optional<uint64_t> claim_sent, details_sent;
};

// Returns the peer's host and, if known, its id, for messages to an operator.
std::string PeerName(const Link& link);

// A node has at most one link of each direction with each peer. Thread-compatible.
class Links {
 public:
  explicit Links(const Options& options) : options_(&options) {}

  Link& OpenOutbound(std::optional<NodeId> target, const Endpoint& to, Instant now);
  Link& OpenInbound(const std::string& host, Instant now);
  Link* Find(LinkId id);
  // Marks the link as ready. Returns the replaced link of the same direction, if any.
  std::optional<LinkId> Bind(Link& link, const NodeId& peer);
  void Erase(LinkId id);

  // These return only ready links. HasOutbound() also sees a link that is not ready yet.
  Link* Outbound(const NodeId& peer);
  Link* Inbound(const NodeId& peer);
  // Returns a ready link to the peer, preferring the outbound link.
  Link* Any(const NodeId& peer);
  bool HasOutbound(const NodeId& peer) const { return outbound_.contains(peer); }
  std::vector<LinkId> All() const;
  // Visits the ready links, ascending by peer, outbound before inbound.
  void ForEachReady(absl::FunctionRef<void(const Link&)> fn) const;
  std::vector<LinkId> AllOf(const NodeId& peer) const;
  size_t anonymous() const { return anonymous_; }  // Inbound, without a hello yet.
  std::optional<LinkId> OldestAnonymous() const;
  // Counts the ready inbound links of nodes that are not `known`. REQUIRES: the links of a node
  // are closed when it ceases to be known.
  size_t CountStrangers(absl::FunctionRef<bool(const NodeId&)> known) const;

  // --- When to dial --------------------------------------------------------------------------
  // Dial soon; `at_once` forgets earlier failures.
  void WantDial(const NodeId& peer, Instant now, bool at_once);
  // Schedules the next dial: two quick tries, which crash detection needs, then a backoff up to
  // clamp(node_timeout / 4, 250 ms, 2 s), so that many dead nodes cost little.
  void DialFailed(const NodeId& peer, Instant now);
  void StopDialing(const NodeId& peer);
  // Very many nodes dial these peers, so the first dial of one, and each dial in the backoff, waits
  // for `delay`. They go before other dials. `peers`: ascending.
  void SetCrowded(std::vector<NodeId> peers, absl::Duration delay);
  void WantFirstDial(const NodeId& peer, Instant now);
  // Peers to dial now; each is returned once until it is wanted again. Beyond kMostDialsAtOnce
  // there is one in kBetweenDials.
  static constexpr int kMostDialsAtOnce = 128;
  static constexpr absl::Duration kBetweenDials = absl::Microseconds(500);
  std::vector<NodeId> TakeDueDials(Instant now);
  Instant NextDial() const;

  // Links that have been dialling or greeting for too long.
  std::vector<LinkId> Overdue(Instant now) const;

  // Returns whether only known nodes are scheduled to be dialled.
  bool RemembersOnly(absl::FunctionRef<bool(const NodeId&)> known) const;

 private:
  struct Redial {
    Instant at = Instant::InfiniteFuture();
    int failures = 0;
  };

  void Schedule(const NodeId& peer, Instant at);
  absl::Duration DelayFor(const NodeId& peer) const;

  const Options* options_;
  uint64_t next_id_ = 1;
  // References to links stay valid while others come and go.
  absl::btree_map<LinkId, std::unique_ptr<Link>> links_;
  absl::btree_set<LinkId> unready_;  // Those of links_ that are not kReady.
  size_t anonymous_ = 0;
  absl::btree_map<NodeId, LinkId> outbound_, inbound_;
  mutable absl::btree_set<NodeId> maybe_strangers_;  // Those of `inbound_` not seen to be known.
  absl::btree_map<NodeId, Redial> redials_;
  absl::btree_set<std::pair<Instant, NodeId>> agenda_;  // Those of redials_ that have a time.
  Instant dials_allowed_ = Instant::InfinitePast();     // From when the next dial may begin.
  std::vector<NodeId> crowded_;
  absl::Duration crowd_delay_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_LINKS_H_
