// Which nodes are to belong to the cluster.

#ifndef CLUSTERKIT_MEMBERSHIP_MEMBERSHIP_H_
#define CLUSTERKIT_MEMBERSHIP_MEMBERSHIP_H_

#include <cstddef>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/random.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "membership/node_table.h"

namespace clusterkit {

// A node comes by an invitation: an operator names its address, and it answers there. Others then
// hear of it by gossip. A node goes when an operator has it forgotten, or when it says that it
// leaves. A forgotten node is banned for a while, or gossip would bring it back; the ban travels
// with heartbeats, so that an operator has to tell only one node.
//
// Thread-compatible. Spec: "Node handshake"; docs/internals/rules.md, "Forgetting a node".
class Membership {
 public:
  static constexpr size_t kMaxInvitations = 1024;

  explicit Membership(const Options& options) : options_(&options) {}  // Outlives this.

  // --- Invitations ---------------------------------------------------------------------------
  struct Invitation {
    Endpoint bus;
    LinkId name;  // The first link: it names the invitation as long as this lasts.
    LinkId link;
    Instant since;
    bool dial_failed = false;  // Nobody listens there yet.
  };
  const std::vector<Invitation>& invitations() const { return invitations_; }
  bool Invites(const Endpoint& bus) const;
  // Whether there is room for one more node, besides the `known` ones.
  absl::Status CheckRoomFor(const Endpoint& bus, size_t known) const;
  void Invite(const Endpoint& bus, LinkId link, Instant now);
  void OnDialFailed(LinkId link);
  // When the node at the end of this link was invited. Empty: nobody invited it.
  std::optional<Instant> InvitedAt(LinkId link) const;
  // An invited node may be starting just now. `dial` opens another link to the address.
  void DialAgain(Instant now, absl::FunctionRef<LinkId(const Endpoint& bus)> dial);
  // Those that nobody answered in time, or whose link is gone.
  std::vector<Invitation> TakeFailed(Instant now, absl::FunctionRef<bool(LinkId)> is_open);
  std::vector<Invitation> TakeAll();

  // --- Joining -------------------------------------------------------------------------------
  // Whether a node that was invited at `invited`, or not at all, may join. Not if somebody has had
  // it forgotten since.
  bool MayJoin(const NodeId& node, std::optional<Instant> invited) const;
  void OnAdded(const NodeId& node) { bans_.erase(node); }
  // This node introduces itself to `node`, which may not know it yet, until `node` speaks to it.
  void Introduce(const NodeId& node) { introduced_.insert(node); }
  bool Introduces(const NodeId& node) const { return introduced_.contains(node); }
  void OnInvitationDone(LinkId link);
  void OnSpokenTo(const NodeId& by) { introduced_.erase(by); }

  // --- Forgetting ----------------------------------------------------------------------------
  struct Ban {
    Instant since, until;
  };
  Ban NewBan(Instant now) const { return {now, now + options_->forget_ban}; }
  void OnForgotten(const NodeId& node, const Ban& ban);
  bool Banned(const NodeId& node, Instant now) const;
  void ExpireBans(Instant now);
  void LiftBans() { bans_.clear(); }
  // What a heartbeat to `peer` tells of the bans.
  std::vector<ForgottenNode> BansFor(const NodeId& peer, Instant now, Rng& rng) const;
  // `peer` tells of a ban. The same ban for this node; empty if it does not apply here.
  std::optional<Ban> OnBanHeard(const NodeId& peer, const ForgottenNode& told,
                                const NodeTable& table, Instant now) const;
  // Whether `peer` has forgotten this node. True if that is news.
  bool OnForgottenBy(const NodeId& peer, bool forgotten);

  // --- Leaving -------------------------------------------------------------------------------
  // `node` said goodbye for good.
  void OnLeaving(const NodeId& node) { leaving_.insert(node); }
  // Those that have left and own nothing any more, as far as this node knows. Until then their
  // slots still show the way to their successors.
  std::vector<NodeId> TakeLeft(const NodeTable& table);

  // `node` is known no more.
  void Untrack(const NodeId& node);
  // Nothing is remembered of other nodes than the known ones, but for bans: of known nodes there is
  // none.
  bool IsConsistent(absl::FunctionRef<bool(const NodeId&)> known) const;

 private:
  const Options* options_;
  std::vector<Invitation> invitations_;
  absl::btree_set<NodeId> introduced_;
  absl::btree_map<NodeId, Ban> bans_;
  absl::btree_set<NodeId> forgotten_by_;
  absl::btree_set<NodeId> leaving_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_MEMBERSHIP_H_
