#include "service/moves/move_targets.h"

#include <optional>

#include "base/check.h"

namespace clusterkit {
namespace {

// Of a message, but for the last part in it.
constexpr size_t kMessageBytes = size_t{64} << 10;
constexpr size_t kPartBytes = 88;  // What a part counts beside its data.
// Messages that the target has not confirmed. Few, because changes wait behind pieces.
constexpr size_t kWindow = 8;
constexpr size_t kWindowBytes = size_t{256} << 10;

}  // namespace

bool MoveTargets::Peer::HasRoom() const {
  return under_way.size() < kWindow && bytes_under_way + next_bytes < kWindowBytes;
}

MoveTargets::Peer* MoveTargets::Reach(const ShardAssignment& assigned, const ShardId& shard,
                                      Instant now) {
  const auto found = peers_.find(shard);
  const bool up = found != peers_.end() && found->second.state == Peer::State::kUp;
  if (up && found->second.looked_up == assigned.version) return &found->second;
  const ShardAssignment::Relative* target = assigned.FindRelative(shard);
  const Endpoint to = target != nullptr ? target->address : Endpoint();
  if (found != peers_.end()) {
    Peer& peer = found->second;
    const bool same = target != nullptr && peer.node == target->primary && peer.address == to;
    if (same && up) {
      peer.looked_up = assigned.version;
      return &peer;
    }
    if (same && (peer.state == Peer::State::kDialling || now - peer.since < kRepeat)) {
      return nullptr;
    }
    if (peer.state != Peer::State::kDown) effects_->hang_up.push_back(peer.link);
    Lose(shard, peer, now);
    peers_.erase(found);
  }
  if (target == nullptr || to.host.empty()) return nullptr;
  Peer& peer = peers_[shard];
  peer.link = new_link_();
  peer.node = target->primary;
  peer.address = to;
  peer.since = now;
  effects_->dial.push_back({peer.link, to});
  return nullptr;
}

MoveTargets::Peer* MoveTargets::Find(LinkId link, ShardId* shard) {
  for (auto& [id, peer] : peers_) {
    if (peer.link != link || peer.state != Peer::State::kUp) continue;
    if (shard != nullptr) *shard = id;
    return &peer;
  }
  return nullptr;
}

std::vector<LinkId> MoveTargets::links() const {
  std::vector<LinkId> links;
  for (const auto& [shard, peer] : peers_) {
    if (peer.state != Peer::State::kDown) links.push_back(peer.link);
  }
  return links;
}

void MoveTargets::OnLinkUp(LinkId link) {
  for (auto& [shard, peer] : peers_) {
    if (peer.link == link) peer.state = Peer::State::kUp;
  }
}

void MoveTargets::OnLinkDown(LinkId link) {
  for (auto& [shard, peer] : peers_) {
    if (peer.link == link) Lose(shard, peer, peer.since);
  }
}

void MoveTargets::GiveUpSilent(Instant now) {
  for (auto& [shard, peer] : peers_) {
    if (peer.under_way.empty() && !peer.asked) peer.heard = now;
    if (now - peer.heard <= patience_) continue;
    effects_->hang_up.push_back(peer.link);
    Lose(shard, peer, now);
  }
}

void MoveTargets::Add(Peer& peer, PartsMessage::Part part) {
  peer.next_bytes += part.data.size() + kPartBytes;
  peer.next.parts.push_back(std::move(part));
  if (peer.next_bytes >= kMessageBytes) Flush(peer);
}

void MoveTargets::Flush(Peer& peer) {
  if (peer.next.parts.empty()) return;
  CLUSTERKIT_CHECK(peer.state == Peer::State::kUp && peer.under_way.size() <= peer.sent);
  ++peer.sent;
  peer.under_way.push_back(peer.next_bytes);
  peer.bytes_under_way += std::exchange(peer.next_bytes, 0);
  effects_->send.emplace_back(peer.link, std::exchange(peer.next, {}));
}

bool MoveTargets::OnConfirm(LinkId link, const ConfirmMessage& confirm, Instant now) {
  ShardId shard;
  Peer* peer = Find(link, &shard);
  if (peer == nullptr) return false;
  peer->asked = false;
  peer->heard = now;
  if (confirm.taken > peer->sent) {
    effects_->hang_up.push_back(link);
    Lose(shard, *peer, now);
    return true;
  }
  while (peer->confirmed() < confirm.taken) {
    peer->bytes_under_way -= peer->under_way.front();
    peer->under_way.pop_front();
  }
  return true;
}

void MoveTargets::FlushAll() {
  for (auto& [shard, peer] : peers_) Flush(peer);
}

const MoveTargets::Peer* MoveTargets::Of(const ShardId& shard) const {
  const auto found = peers_.find(shard);
  return found != peers_.end() ? &found->second : nullptr;
}

void MoveTargets::Lose(const ShardId& shard, Peer& peer, Instant since) {
  peer = {peer.link, peer.node, peer.address, Peer::State::kDown, since};
  on_lost_(shard);
}

}  // namespace clusterkit
