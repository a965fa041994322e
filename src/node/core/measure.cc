// These functions report the node's current metrics and status, and trace its serving decisions.

#include <cstdint>
#include <utility>
#include <variant>

#include "node/core/impl.h"

namespace clusterkit {
namespace {

// The lease ends in the infinite past until a majority first answers, and after a revocation.
bool HasLease(const ClusterView& view) {
  return view.serve_until() > Instant{absl::Nanoseconds(INT64_MIN)};
}

}  // namespace

Metrics NodeCore::Impl::Measure(Instant now) const {
  Metrics metrics = telemetry_.meter().counts();
  Metrics::Gauges& gauges = metrics.now;
  const ClusterView& view = topology_.published();
  gauges.nodes_known = view.nodes().size();
  for (const auto& node : view.nodes()) {
    if (node->health == Health::kPfail) ++gauges.nodes_pfail;
    if (node->health == Health::kFail) ++gauges.nodes_fail;
    if (node->linked && node->id != view.self().id) ++gauges.nodes_linked;
  }
  connections_.links().ForEachReady([&gauges](const Link&) { ++gauges.links_up; });
  gauges.voters = view.voters().size();
  gauges.quorum = static_cast<uint64_t>(view.Quorum());
  gauges.slots_owned = static_cast<uint64_t>(view.self().slot_count);
  for (const NodeView* owner : view.slot_owners()) {
    if (owner->health != Health::kFail) {
      gauges.slots_covered += static_cast<uint64_t>(owner->slot_count);
    }
  }
  gauges.slots_open = view.open_slots().Count();
  gauges.current_epoch = topology_.epoch().value().value;
  gauges.config_epoch = topology_.ShownConfigEpoch().value;
  protocol_->Measure(gauges);
  gauges.view_version = view.version();
  gauges.has_lease = HasLease(view);
  if (gauges.has_lease) gauges.lease_left = absl::ToInt64Nanoseconds(view.serve_until() - now);
  gauges.primary = IsPrimary();
  gauges.voter = view.IsVoter(view.self().id);
  gauges.state_ok = view.state() == ClusterState::kOk;
  gauges.host_stalled = serving_.HostStalled(now);
  gauges.data_missing = view.data_missing();
  return metrics;
}

CoreStatus NodeCore::Impl::Status(Instant now) const {
  CoreStatus status;
  status.role = self().role;
  status.current_epoch = topology_.epoch().value();
  status.my_epoch = topology_.ShownConfigEpoch();
  Metrics::Gauges gauges;
  protocol_->Measure(gauges);
  status.last_vote_epoch = Epoch{gauges.last_vote_epoch};
  for (const auto& node : topology_.published().nodes()) {
    NodeStatus entry;
    entry.view = *node;
    entry.self = node->id == table().self_id();
    auto age = [now](std::optional<Instant> at) {
      return at ? std::optional<absl::Duration>(std::max(now - *at, absl::ZeroDuration()))
                : std::nullopt;
    };
    entry.ping_age = age(detector_.PingOutstandingSince(node->id));
    entry.pong_age = age(detector_.LastPong(node->id));
    entry.silence = age(detector_.LastHeard(node->id));
    entry.failure_reports =
        static_cast<int>(detector_.Reporters(topology_.published(), node->id, now).size());
    if (entry.self) {
      entry.progress = job_->data().replication.progress;
    } else if (table().Find(node->id) != nullptr) {
      entry.progress = table().facts(node->id).progress;
    }
    entry.shown_epoch = node->role == Role::kReplica && node->primary
                            ? table().ConfigEpochOf(*node->primary)
                            : node->config_epoch;
    status.nodes.push_back(std::move(entry));
  }
  connections_.links().ForEachReady([&](const Link& link) {
    if (table().Find(*link.peer) == nullptr) return;
    status.links.push_back(
        {link.id, *link.peer, link.outbound, std::max(now - link.since, absl::ZeroDuration()), 0});
  });
  for (const Membership::Invitation& meet : membership_.invitations()) {
    NodeStatus entry;
    entry.handshake = true;
    // A handshake has no id yet.
    for (size_t i = 0; i < 8; ++i) {
      entry.view.id.bytes[NodeId::kSize - 1 - i] =
          static_cast<uint8_t>(static_cast<uint64_t>(meet.name) >> (8 * i));
    }
    entry.view.bus = meet.bus;
    status.nodes.push_back(std::move(entry));
  }
  return status;
}

void NodeCore::Impl::TraceServing() {
  ServingJudged judged;
  judged.state = serving_.state();
  judged.reason = serving_.reason();
  judged.confirmed = protocol_->Confirmed();
  if (HasLease(*topology_.View()))
    judged.lease_left = topology_.View()->serve_until() - process_.now;
  telemetry_.Trace(std::move(judged));
}

}  // namespace clusterkit
