// AuthorityFor, of routing.h. In a group it reads the cluster metadata, which the model cannot.

#include <optional>

#include "clusterkit/routing.h"
#include "metadata/hosting.h"

namespace clusterkit {

std::optional<Authority> AuthorityFor(const ClusterView& view, SlotId slot, Instant now) {
  const NodeView& self = view.self();
  const bool serves = view.OwnerOf(slot) == &self && !view.data_missing() &&
                      view.state() == ClusterState::kOk && now < view.serve_until();
  if (!serves) return std::nullopt;
  Epoch token = self.config_epoch;
  // The epochs of a group begin again when it is founded on empty disks, and its tokens must not.
  if (view.record() != nullptr && view.record()->hosting != nullptr) {
    const metadata::Content& content = *view.record()->hosting->version->content;
    if (content.group) token.value += content.token_base;
  }
  return Authority{token, view.serve_until(), view.copies().state == ShardCopies::State::kReady};
}

}  // namespace clusterkit
