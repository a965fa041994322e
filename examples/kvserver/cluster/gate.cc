// ClusterHost as the gate of requests: may they run here, may they be acknowledged?

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "kvserver/cluster/cluster_host.h"
#include "kvserver/cluster/redirects.h"
#include "kvserver/server/server.h"

namespace kv {
namespace {

using clusterkit::ClusterView;
using clusterkit::Role;
using clusterkit::SlotId;

constexpr std::chrono::milliseconds kLookAgain{2};
constexpr absl::Duration kSafeWritesWait = absl::Seconds(4);

// Which keys of a request are here. None expires for being asked for.
clusterkit::KeyPresence PresenceOf(const GateQuery& query, Keyspace& keyspace,
                                   const SlotSender& sender) {
  clusterkit::KeyPresence keys;
  std::optional<std::string_view> first;
  const ExpiryMode mode = keyspace.expiry_mode();
  keyspace.set_expiry_mode(ExpiryMode::kHide);
  for (const Request& request : query.requests) {
    if (request.spec->keys.are_channels()) continue;
    ForEachKey(*request.spec, request.args, [&](std::string_view key) {
      const bool here = keyspace.Find(key) != nullptr || sender.InDoubt(key);
      (here ? keys.some_present : keys.some_missing) = true;
      if (first.has_value() && *first != key) keys.several_keys = true;
      if (!first.has_value()) first = key;
    });
  }
  keyspace.set_expiry_mode(mode);
  return keys;
}

}  // namespace

// By voting for its successor this node has ceased to serve; in a moment it knows where to send its
// clients. And who waits for a key can wait until a lapsed lease is renewed, or the cluster fails.
bool ClusterHost::LapsedForNow(const GateQuery& query,
                               const clusterkit::RouteDecision& decision) const {
  const auto* down = std::get_if<clusterkit::ClusterDown>(&decision);
  return down != nullptr && down->why == clusterkit::ClusterDown::Why::kLeaseLapsed &&
         (query.waits || server_.pause().has(Pause::Reason::kManualFailover));
}

// A successor gets its first lease one round trip after its election, and a client that its
// predecessor has redirected can be faster. No event tells of a lease, so the client looks again.
bool ClusterHost::AwaitsFirstLease(const clusterkit::RouteDecision& decision) {
  const auto* down = std::get_if<clusterkit::ClusterDown>(&decision);
  if (down == nullptr || down->why != clusterkit::ClusterDown::Why::kLeaseLapsed) return false;
  // The view of an election can be here before the event.
  return replication_.is_replica() || Now() < std::max(first_lease_due_, lease_due_);
}

void ClusterHost::ExpectLease() {
  lease_due_ = Now() + absl::Milliseconds(server_.config().cluster_node_timeout);
}

GateVerdict ClusterHost::HoldBriefly() {
  if (!std::exchange(looks_again_, true)) {
    server_.RunAfter(kLookAgain, [this] {
      looks_again_ = false;
      server_.ReleaseHeld();
    });
  }
  return GateVerdict::kHold;
}

// A new shard gets safe writes within moments, unless a node lacks the setting.
GateVerdict ClusterHost::AwaitSafeWrites(const Client& client, std::string* refusal) {
  const SafeWrites& safe_writes = replication_.safe_writes();
  // The view can be here before the event.
  if (safe_writes.AwaitsCluster(client)) replication_.OnCopiesChanged(view());
  if (!safe_writes.AwaitsCluster(client)) return GateVerdict::kExecute;
  unsafe_since_ = unsafe_since_.value_or(Now());
  if (Now() - *unsafe_since_ < kSafeWritesWait) return HoldBriefly();
  *refusal =
      "NOREPLICAS Writes cannot be safe, because a voter or a node of this shard has safe-writes "
      "no. Set on-request at all nodes before you set yes.";
  return GateVerdict::kRefuse;
}

GateVerdict ClusterHost::Verdict(clusterkit::RouteDecision decision, std::string* refusal) {
  if (std::holds_alternative<clusterkit::Serve>(decision)) return GateVerdict::kExecute;
  UsePreferredEndpoint(view(), server_.config().cluster_preferred_endpoint_type, decision);
  *refusal = RefusalText(decision);
  return GateVerdict::kRedirect;
}

GateVerdict ClusterHost::Admit(const GateQuery& query, std::string* refusal) {
  const ClusterView& view = this->view();
  replication_.safe_writes().set_alone(view.record() == nullptr && view.nodes().size() == 1);
  // A transaction that has to do with data too is judged by them.
  if ((query.flags & (kPubsub | kDataFlags)) == kPubsub) {
    return Verdict(RouteMessages(query), refusal);
  }
  // Any second slot stands for keys that do not share one.
  const SlotId slots[] = {query.slot, SlotId{static_cast<uint16_t>(query.slot.value ^ 1)}};
  clusterkit::RouteQuery route;
  route.slots = absl::MakeConstSpan(slots, query.same_slot ? 1 : 2);
  route.write = (query.flags & kWrite) != 0;
  // This thread knows of its copy a moment before the view does.
  route.readonly = query.client.readonly && replication_.data().progress.synced;
  if (route.readonly && view.awaits_copy() && replication_.link_up()) return HoldBriefly();
  if (!view.open_slots().HasNoMarks() && view.open_slots().Find(query.slot) != nullptr) {
    route.asking = query.asking();
    if (route.asking && slot_run_.Closes(query.slot)) return HoldBriefly();
    route.migrates = (query.spec.flags & kMigrates) != 0;
    if (!query.waits && !slot_run_.IsAhead(query.slot))
      route.keys = PresenceOf(query, server_.keyspace(), slot_sender_);
  }
  const clusterkit::RouteDecision decision = clusterkit::Route(view, route, Now());
  if (!std::holds_alternative<clusterkit::Serve>(decision)) {
    if (LapsedForNow(query, decision)) return GateVerdict::kHold;
    if (AwaitsFirstLease(decision) || slot_run_.Awaits(query.slot)) return HoldBriefly();
    // A successor that has not heard that the key left would serve its old value. So first the
    // copies must have heard.
    if (std::holds_alternative<clusterkit::Ask>(decision)) {
      server_.executor().NoteWrite(query.client, query.spec);
    }
    return Verdict(decision, refusal);
  }

  const bool owner = view.self().role == Role::kPrimary;
  if (owner && replication_.is_replica()) {
    // The view of our election is here before the event that tells of it.
    replication_.Promote(view.self().config_epoch.value);
  }
  if (owner) replication_.OnServing(view.self().config_epoch);
  if (replication_.loading()) {
    *refusal = "LOADING Redis is loading the dataset in memory";
    return GateVerdict::kRefuse;
  }
  if (route.write) {
    const GateVerdict verdict = AwaitSafeWrites(query.client, refusal);
    if (verdict != GateVerdict::kExecute) return verdict;
  }
  // A read was true at some time between its request and its reply, and needs no lease any more.
  if (route.write && view.self().slot_count > 0) query.client.leased_replies = true;
  return GateVerdict::kExecute;
}

Acknowledgement ClusterHost::MayAcknowledge(const Client& client) {
  if (client.kind == ClientKind::kReplica) return Acknowledgement::kNow;
  const bool writes = client.leased_replies || client.unacknowledged_writes;
  if (!writes && !client.safe_replies) return Acknowledgement::kNow;
  // Before the stream leaves: it may have to ask the replicas to confirm.
  const Acknowledgement safe = replication_.safe_writes().Judge(client);
  // The replicas' sockets first: then the death of this process loses nothing acknowledged.
  replication_.FlushStream();
  if (!writes) return safe;
  const ClusterView& view = this->view();
  // Changes without keys, like FLUSHALL, of a primary that nobody relies on.
  const bool free = view.self().role == Role::kPrimary && view.self().slot_count == 0;
  if (free && !client.leased_replies) return safe;
  // The clock is read again: this process may have been stopped since the request was admitted.
  if (clusterkit::MayAcknowledge(view, Now())) return safe;
  if (safe == Acknowledgement::kNever || Now() >= lease_due_) return Acknowledgement::kNever;
  server_.RunAfter(kLookAgain, [this, id = client.id] { server_.Send(id, {}); });
  return Acknowledgement::kLater;
}

}  // namespace kv
