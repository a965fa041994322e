#include "service/splits/slot_streams.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "clusterkit/service/service.h"

namespace clusterkit {
namespace {

// Of the changes of all slots together.
constexpr size_t kMostBytesWaiting = size_t{64} << 20;

// Of a message, but for the last part in it.
constexpr size_t kMessageBytes = size_t{64} << 10;
constexpr size_t kPartBytes = 88;  // What a part counts beside its data.
// Messages that the target has not confirmed. Few, because changes wait behind pieces.
constexpr size_t kWindow = 8;
constexpr size_t kWindowBytes = size_t{256} << 10;

}  // namespace

void SlotStream::Restart() {
  SlotStream next;
  next.to = to;
  next.number = number;
  next.empty = empty;
  *this = std::move(next);
}

void SlotStreams::RestartAllFor(const ShardId& shard) {
  for (auto& [slot, departure] : departures_) {
    if (departure.to == shard) departure.Restart();
  }
}

void SlotStreams::Gather(Instant now) {
  NoteChanges();
  BoundChanges(now);
  PayDebt(now);
}

void SlotStreams::Send(const ShardAssignment& assigned, Instant now) {
  // Changes come first, as their slots are about to leave.
  for (const bool changes : {true, false}) {
    for (auto& [slot, departure] : departures_) {
      if (departure.step == SlotStream::Step::kAsks) continue;
      if (changes != (departure.step == SlotStream::Step::kFollows)) continue;
      Peer* peer = targets_->Reach(assigned, departure.to, now);
      if (peer == nullptr) continue;
      if (changes) {
        SendChanges(slot, departure, *peer);
      } else {
        SendPieces(slot, departure, *peer, now);
      }
    }
  }
  targets_->FlushAll();
}

size_t SlotStreams::bytes_waiting() const {
  size_t bytes = 0;
  for (const auto& [slot, departure] : departures_) bytes += departure.change_bytes;
  return bytes;
}

void SlotStreams::CheckInvariants() const {
  CLUSTERKIT_CHECK(noted_ <= copy_->log().end().offset);
  for (const auto& [slot, departure] : departures_) {
    CLUSTERKIT_CHECK(departure.changes.empty() == (departure.change_bytes == 0));
    CLUSTERKIT_CHECK(departure.changes.empty() || departure.changes.back().at.offset <= noted_);
    CLUSTERKIT_CHECK(!departure.pieces || departure.step == SlotStream::Step::kCopies);
  }
}

void SlotStreams::NoteChanges() {
  const CopyLog& log = copy_->log();
  const uint64_t end = log.end().offset;
  if (noted_ < log.before().offset) {  // The log has forgotten some.
    for (auto& [slot, departure] : departures_) departure.Restart();
    noted_ = end;
  }
  if (departures_.empty()) noted_ = end;
  while (noted_ < end) {
    const RecordView record = log.At(++noted_);
    if (record.kind != Record::Kind::kChange || record.header.failed) continue;
    const auto found = departures_.find(record.slot);
    if (found == departures_.end() || found->second.at == Position()) continue;
    ++found->second.changed;
    found->second.changes.push_back(record.Copy());
    found->second.change_bytes += record.Bytes();
    found->second.largest_effect =
        std::max(found->second.largest_effect, copy_->disk().largest_change_bytes());
  }
}

// If there are too many, the last slots begin anew, and later. So the first ones get through.
void SlotStreams::BoundChanges(Instant now) {
  size_t bytes = bytes_waiting();
  for (auto last = departures_.rbegin(); bytes > kMostBytesWaiting && last != departures_.rend();
       ++last) {
    auto& [slot, departure] = *last;
    // Clients wait for those that were handed off, and these do not change any more.
    if (departure.change_bytes == 0 || !copy_->ledger().leaving().contains(slot)) continue;
    bytes -= departure.change_bytes;
    departure.Restart();
    departure.again = now + targets_->patience();
  }
}

bool SlotStreams::Resume(SlotId slot, SlotStream& departure, const Position& at) {
  const CopyLog& log = copy_->log();
  if (!log.Has(at)) return false;
  for (uint64_t offset = at.offset + 1; offset <= noted_; ++offset) {
    const RecordView record = log.At(offset);
    if (record.kind != Record::Kind::kChange || record.header.failed || record.slot != slot)
      continue;
    departure.changes.push_back(record.Copy());
    departure.change_bytes += record.Bytes();
  }
  departure.at = at;
  departure.step = SlotStream::Step::kFollows;
  return true;
}

void SlotStreams::Stay(SlotId slot) {
  SlotSet stays;
  stays.Add(slot);
  copy_->Write(Record::Kind::kPlan, slot, EncodePlan(stays, ShardId()));
}

// What a tick allows is not saved up for later ones.
void SlotStreams::PayDebt(Instant now) {
  if (now - paid_at_ < Service::kTick / 2) return;
  const absl::Duration passed = std::min(now - std::exchange(paid_at_, now), absl::Seconds(1));
  debt_ = std::max(debt_, 0.0) - static_cast<double>(rate_) * absl::ToDoubleSeconds(passed);
}

// Clients wait for a slot that was handed off, so no rate holds for it.
bool SlotStreams::MaySendPiece(SlotId slot, const Peer& peer) const {
  return peer.HasRoom() &&
         (rate_ == 0 || debt_ <= 0 || copy_->ledger().handed_off().contains(slot));
}

void SlotStreams::SendChanges(SlotId slot, SlotStream& departure, Peer& peer) {
  while (!departure.changes.empty() && peer.HasRoom()) {
    const Record& change = departure.changes.front();
    if (!records_->IsSafe(change.at.offset)) return;
    CLUSTERKIT_CHECK(change.Bytes() <= departure.change_bytes);
    // The target executes what it gets at once. So its window is also full when the changes in it
    // write as much as a copy lets wait for its disk, which is 64 times the window's size.
    peer.next_bytes += departure.largest_effect / 64;
    targets_->Add(peer,
                  {slot, departure.number, 0, departure.at, change.at, change.data, change.header});
    departure.at = change.at;
    departure.bytes += change.data.size();
    departure.change_bytes -= change.Bytes();
    departure.changes.pop_front();
  }
}

void SlotStreams::SendPieces(SlotId slot, SlotStream& departure, Peer& peer, Instant now) {
  if (departure.at == Position()) {
    if (!MaySendPiece(slot, peer)) return;
    departure.at = copy_->log().end();
    departure.begun_with = peer.sent + 1;
    departure.pieces = copy_->machine().Copy(slot);
  }
  while (departure.pieces && MaySendPiece(slot, peer)) {
    absl::StatusOr<SlotPiece> piece = copy_->machine().NextOf(slot, *departure.pieces);
    const bool may_stay = copy_->ledger().leaving().contains(slot);
    if (!piece.ok() || (may_stay && piece->data.size() > kMostPieceBytes)) {
      departure.Restart();  // The slot may be planned again before its stream is removed.
      departure.again = now + targets_->patience();
      if (may_stay) Stay(slot);
      return;
    }
    if (piece->data.empty()) {
      departure.pieces.reset();
      departure.measured = true;
      window_->OnCopied(departure.bytes);
    } else {
      departure.bytes += piece->data.size();
      debt_ += static_cast<double>(piece->data.size());
      targets_->Add(peer, {slot,
                           departure.number,
                           ++departure.sent,
                           {},
                           departure.at,
                           std::move(piece->data),
                           piece->header()});
    }
  }
  if (departure.pieces || !peer.HasRoom()) return;
  // The copy may have changes in it that a failover takes back.
  if (!records_->IsSafe(departure.at.offset)) return;
  departure.step = SlotStream::Step::kFollows;
  departure.whole_with = peer.sent + 1;
  targets_->Add(peer, {slot, departure.number, departure.sent + 1, {}, departure.at, ""});
}

// --- MoveTargets ---------------------------------------------------------------------------------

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
