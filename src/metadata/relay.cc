#include "metadata/relay.h"

#include <algorithm>
#include <utility>

#include "clusterkit/failure_detector.h"
#include "membership/heartbeats.h"
#include "metadata/pace.h"

namespace clusterkit::metadata {

absl::Duration Relay::RepeatPause() const {
  return std::max(options_.StallTimeout() / 2, 4 * WavePause(metadata_.content()));
}

void Relay::AskController() {
  const std::optional<NodeId> controller = metadata_.raft_driver().raft().controller();
  if (!controller || controller == table_.self_id() || HostIsStalled()) return;
  if (!detector_.PingOutstandingSince(*controller)) heartbeats_.Ping(*controller);
}

bool Relay::Advance(bool hosts_or_requests) {
  absl::erase_if(held_, [this](const auto& entry) {
    return entry.second.returned && !FewVotersMiss(entry.first);
  });
  const std::optional<NodeId> controller = metadata_.raft_driver().raft().controller();
  if (controller) controller_known_ = now_;
  const Instant waits_since =
      controller ? detector_.PingOutstandingSince(*controller).value_or(now_) : controller_known_;
  // A controller that is far away or busy has taken long for its last answer, too.
  absl::Duration round_trip;
  if (const auto pong = controller ? detector_.LastPong(*controller) : std::nullopt)
    round_trip =
        std::min(*pong - table_.facts(*controller).answered_ping_of, options_.node_timeout / 8);
  if (!hosts_or_requests || now_ - waits_since < RepeatPause() + 2 * round_trip) return false;
  if (now_ - repeated_at_ >= RepeatPause()) {
    repeated_at_ = now_;
    metadata_.raft_driver().TellVoters();
  }
  return true;
}

// Only the answer to a ping of its own ends a failure at a node. For a peer that this node cannot
// dial, the word of the voters has to do. They have had a node timeout to report the peer.
bool Relay::HasReturned(const NodeId& peer) {
  if (table_.Find(peer)->health == Health::kOnline) {
    speeches_.erase(peer);
    return false;
  }
  Speech& speech = speeches_.try_emplace(peer, Speech{now_, now_}).first->second;
  if (now_ - std::exchange(speech.last, now_) > options_.node_timeout) speech.first = now_;
  return now_ - speech.first > options_.node_timeout && FewVotersMiss(peer);
}

bool Relay::FewVotersMiss(const NodeId& peer) {
  return std::ssize(detector_.Reporters(View(), peer, now_)) + 1 < View().Quorum();
}

bool Relay::IsFresh(const Held& held) const {
  return now_ - held.at < (held.returned ? options_.node_timeout : Validity());
}

void Relay::OnMessage(const NodeId& peer, const ControlMessage& message,
                      absl::FunctionRef<void(const Report* before, const Report&)> on_relayed) {
  RaftDriver& raft_driver = metadata_.raft_driver();
  const std::optional<NodeId> controller = raft_driver.raft().controller();
  const bool controls = controller == table_.self_id();
  if (const auto held = held_.find(peer); held != held_.end()) {
    const Relayed& last = held->second.last;
    if (last.report.process != message.report->process || last.serial <= message.serial)
      held_.erase(held);
  }
  if (!message.report->unheard || !View().IsVoter(table_.self_id())) {
    unheard_.erase(peer);
  } else {
    unheard_.insert(peer);
    if (message.raft->committed < metadata_.applied().stamp) raft_driver.Tell(peer);
    if (controller && !controls && controller != peer) {
      to_relay_.insert(peer);
      raft_driver.Tell(*controller);
    }
  }
  if (HasReturned(peer) && controls && ReportOf(peer) == nullptr) {
    on_relayed(nullptr, *message.report);
    held_[peer] = {{message.serial, *message.report}, now_, /*returned=*/true};
  }
  if (!controls || !View().IsVoter(peer)) return;
  for (const Relayed& relayed : message.relayed) {
    const NodeId& node = relayed.report.id.node;
    if (node == table_.self_id() || table_.Find(node) == nullptr) continue;
    const Report* direct = metadata_.ReportOf(node);
    const auto held = held_.find(node);
    const auto is_later = [&](const Report& known, uint64_t serial) {
      return known.process == relayed.report.process && serial >= relayed.serial;
    };
    if (direct != nullptr && is_later(*direct, metadata_.SerialOf(node))) continue;
    if (held != held_.end() && is_later(held->second.last.report, held->second.last.serial))
      continue;
    on_relayed(ReportOf(node), relayed.report);
    held_[node] = {relayed, now_};
  }
}

void Relay::OnApplied() {
  // In a sparse cluster they may be many, and hear of it when they repeat their reports.
  if (!metadata_.content().sparse) {
    for (const NodeId& peer : unheard_) metadata_.raft_driver().Tell(peer);
  }
  absl::erase_if(held_, [this](const auto& entry) { return !IsFresh(entry.second); });
}

// A node repeats its report, so what finds no room in this message goes with a later one.
void Relay::Complete(ControlMessage& message, const NodeId& peer) {
  if (to_relay_.empty() || metadata_.raft_driver().raft().controller() != peer) return;
  constexpr size_t kBytesOfReplica = 256;  // With its lead and its requests.
  for (size_t bytes = 0; !to_relay_.empty() && message.relayed.size() < kMostRelayed &&
                         bytes < options_.max_frame_bytes / 8;) {
    const NodeId node = to_relay_.extract(to_relay_.begin()).value();
    const Report* report = metadata_.ReportOf(node);
    if (report == nullptr) continue;
    const size_t replicas = report->hosting != nullptr ? report->hosting->replicas.size() : 0;
    bytes += kBytesOfReplica * (1 + replicas);
    if (const OwnerReport* owner = report->owner.get()) {
      if (owner->config || owner->named_value) bytes += 2 * kMaxConfigBytes;
      bytes += kBytesOfReplica * owner->successions.size();
    }
    message.relayed.push_back({metadata_.SerialOf(node), *report});
  }
}

void Relay::Untrack(const NodeId& peer) {
  unheard_.erase(peer);
  to_relay_.erase(peer);
  held_.erase(peer);
  speeches_.erase(peer);
}

const Report* Relay::ReportOf(const NodeId& node) const {
  const auto held = held_.find(node);
  return held != held_.end() && IsFresh(held->second) ? &held->second.last.report : nullptr;
}

std::vector<const Report*> Relay::Requesting() const {
  std::vector<const Report*> requesting;
  for (const auto& [node, held] : held_) {
    if (IsFresh(held) && held.last.report.requests.any()) requesting.push_back(&held.last.report);
  }
  return requesting;
}

}  // namespace clusterkit::metadata
