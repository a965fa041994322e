#include "bare_node/gossip/forgetting.h"

#include "absl/strings/str_cat.h"
#include "membership/connections.h"
#include "membership/heartbeats.h"
#include "membership/peers.h"

namespace clusterkit {

Forgetting::Forgetting(const BareParts& parts)
    : Part(parts),
      membership_(parts.membership),
      connections_(parts.connections),
      heartbeats_(parts.heartbeats),
      peers_(parts.peers) {}

absl::Status Forgetting::Forget(const NodeId& node) {
  if (node == table_.self_id()) return absl::InvalidArgumentError("cannot forget myself");
  if (table_.Find(node) == nullptr) {
    if (!membership_.Banned(node, now_)) {
      return absl::NotFoundError(absl::StrCat("unknown node ", node.ToHex()));
    }
    membership_.OnForgotten(node, membership_.NewBan(now_));
    return absl::OkStatus();
  }
  if (self().primary == node) {
    return absl::FailedPreconditionError(absl::StrCat("node ", node.ToHex(), " is our primary"));
  }
  ForgetNode(node, membership_.NewBan(now_), std::nullopt);
  return absl::OkStatus();
}

void Forgetting::OnBansHeard(const NodeId& from, const std::vector<ForgottenNode>& told) {
  const ForgottenNode* us = nullptr;
  for (const ForgottenNode& node : told) {
    if (node.id == table_.self_id()) {
      us = &node;
    } else if (const auto ban = membership_.OnBanHeard(from, node, table_, now_)) {
      ForgetNode(node.id, *ban, from);
    }
  }
  if (membership_.OnForgottenBy(from, us != nullptr)) Emit(ForgottenByPeer{from, us->remaining});
}

void Forgetting::ForgetLeaving() {
  for (const NodeId& id : membership_.TakeLeft(table_)) {
    ForgetNode(id, membership_.NewBan(now_), id);
  }
}

void Forgetting::ForgetNode(const NodeId& node, const Membership::Ban& ban,
                            std::optional<NodeId> told_by) {
  membership_.OnForgotten(node, ban);
  // This last pong tells the node that it is forgotten.
  if (Link* link = connections_.Any(node); link != nullptr && !HostIsStalled()) {
    heartbeats_.Send(*link, Heartbeat::Kind::kPong, 0);
  }
  peers_.Remove(node, told_by);
}

}  // namespace clusterkit
