// How the pieces and changes of leaving slots are sent.

#include <algorithm>
#include <utility>

#include "clusterkit/service/service.h"
#include "service/moves/slot_departures.h"

namespace clusterkit {
namespace {

// Of a message, but for the last part in it.
constexpr size_t kMessageBytes = size_t{64} << 10;
constexpr size_t kPartBytes = 88;  // What a part counts beside its data.
// Messages that the target has not confirmed. Few, because changes wait behind pieces.
constexpr size_t kWindow = 8;
constexpr size_t kWindowBytes = size_t{256} << 10;

}  // namespace

// What a tick allows is not saved up for later ones.
void SlotDepartures::PayDebt(Instant now) {
  if (now - paid_at_ < Service::kTick / 2) return;
  const absl::Duration passed = std::min(now - std::exchange(paid_at_, now), absl::Seconds(1));
  debt_ = std::max(debt_, 0.0) - static_cast<double>(rate_) * absl::ToDoubleSeconds(passed);
}

// Clients wait for a slot that was handed off, so no rate holds for it.
bool SlotDepartures::MaySendPiece(SlotId slot, const Peer& peer) const {
  return HasRoom(peer) && (rate_ == 0 || debt_ <= 0 || copy_->ledger().handed_off().contains(slot));
}

bool SlotDepartures::HasRoom(const Peer& peer) {
  return peer.under_way.size() < kWindow && peer.bytes_under_way + peer.next_bytes < kWindowBytes;
}

void SlotDepartures::Add(Peer& peer, PartsMessage::Part part) {
  peer.next_bytes += part.data.size() + kPartBytes;
  peer.next.parts.push_back(std::move(part));
  if (peer.next_bytes >= kMessageBytes) Flush(peer);
}

void SlotDepartures::Flush(Peer& peer) {
  if (peer.next.parts.empty()) return;
  ++peer.sent;
  peer.under_way.push_back(peer.next_bytes);
  peer.bytes_under_way += std::exchange(peer.next_bytes, 0);
  effects_->send.emplace_back(peer.link, std::exchange(peer.next, {}));
}

void SlotDepartures::SendChanges(SlotId slot, Departure& departure, Peer& peer) {
  while (!departure.changes.empty() && HasRoom(peer)) {
    const Record& change = departure.changes.front();
    if (!records_->IsSafe(change.at.offset)) return;
    Add(peer, {slot, departure.number, 0, departure.at, change.at, change.data, change.header});
    departure.at = change.at;
    departure.bytes += change.data.size();
    departure.change_bytes -= change.Bytes();
    departure.changes.pop_front();
  }
}

void SlotDepartures::SendPieces(SlotId slot, Departure& departure, Peer& peer) {
  if (departure.at == Position()) {
    if (!MaySendPiece(slot, peer)) return;
    departure.at = copy_->log().end();
    departure.begun_with = peer.sent + 1;
    departure.pieces = copy_->machine().Copy(slot);
  }
  while (departure.pieces && MaySendPiece(slot, peer)) {
    absl::StatusOr<SlotPiece> piece = copy_->machine().NextOf(*departure.pieces);
    if (!piece.ok()) return;
    if (piece->data.empty()) {
      departure.pieces.reset();
      departure.measured = true;
      window_.OnCopied(departure.bytes);
    } else if (piece->data.size() > kMostPieceBytes && copy_->ledger().leaving().contains(slot)) {
      return Stay(slot);
    } else {
      departure.bytes += piece->data.size();
      debt_ += static_cast<double>(piece->data.size());
      Add(peer, {slot,
                 departure.number,
                 ++departure.sent,
                 {},
                 departure.at,
                 std::move(piece->data),
                 piece->header()});
    }
  }
  if (departure.pieces || !HasRoom(peer)) return;
  // The copy may have changes in it that a failover takes back.
  if (!records_->IsSafe(departure.at.offset)) return;
  departure.step = Departure::Step::kFollows;
  departure.whole_with = peer.sent + 1;
  Add(peer, {slot, departure.number, departure.sent + 1, {}, departure.at, ""});
}

}  // namespace clusterkit
