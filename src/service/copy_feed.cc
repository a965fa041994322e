#include "service/copy_feed.h"

#include <algorithm>
#include <utility>

namespace clusterkit {
namespace {

// Of one message, but for the last record or slot in it.
constexpr size_t kMessageBytes = 64 << 10;
constexpr size_t kMostRecords = 1024;
// Slots are looked at in one go, though they may all be empty.
constexpr int kMostSlots = 1024;
// Messages that a replica has not confirmed yet. While it is copied there are fewer, so that it is
// the network that works meanwhile, and not the leader.
constexpr size_t kWindow = 32;
constexpr size_t kCopyWindow = 4;
constexpr size_t kWindowBytes = size_t{2} << 20;
constexpr size_t kMostReplicas = 64;

}  // namespace

void CopyFeed::Send(LinkId link, Replica& replica, CopyMessage message, size_t bytes) {
  ++replica.sent;
  replica.under_way.push_back(bytes);
  replica.bytes_under_way += bytes;
  outgoing_.push_back({link, std::move(message)});
}

bool CopyFeed::HasRoom(const Replica& replica) {
  const size_t most = replica.copied < kSlotCount ? kCopyWindow : kWindow;
  return replica.under_way.size() < most && replica.bytes_under_way < kWindowBytes;
}

void CopyFeed::HangUp(LinkId link) {
  replicas_.erase(link);
  outgoing_.push_back({link, std::nullopt});
}

void CopyFeed::OnFollow(LinkId link, const FollowMessage& follow, Instant now) {
  std::vector<LinkId> former;
  for (const auto& [other, replica] : replicas_) {
    if (replica.node == follow.node || other == link) former.push_back(other);
  }
  for (const LinkId other : former) {
    if (other == link) return HangUp(link);  // It asks twice.
    HangUp(other);
  }
  if (replicas_.size() >= kMostReplicas) return HangUp(link);
  const std::optional<Position> shared = copy_->log().LastShared(follow.ends);
  // A replica drops its data to be copied anew. If all did that at once, the safe writes would be
  // here alone. So this replica keeps its data for now, and asks again.
  const bool has_data = !follow.ends.empty() && follow.ends.front() != Position();
  const auto unfinished = [](const auto& other) { return other.second.confirmed.offset == 0; };
  if (!shared && has_data && std::any_of(replicas_.begin(), replicas_.end(), unfinished)) {
    return HangUp(link);
  }
  Replica& replica = replicas_[link];
  replica.node = follow.node;
  replica.heard = now;
  if (shared) {
    replica.next = shared->offset + 1;
    Send(link, replica, ResumeMessage{term_, shared->offset});
  } else {
    const Position at = copy_->log().end();
    replica.next = at.offset + 1;
    replica.copied = 0;
    Send(link, replica, ReplaceMessage{term_, at, copy_->ledger().Encode()});
  }
}

void CopyFeed::OnConfirm(LinkId link, const ConfirmMessage& confirm, Instant now) {
  const auto found = replicas_.find(link);
  if (found == replicas_.end()) return;
  Replica& replica = found->second;
  if (confirm.taken > replica.sent || confirm.offset >= replica.next) return HangUp(link);
  while (replica.sent - replica.under_way.size() < confirm.taken) {
    replica.bytes_under_way -= replica.under_way.front();
    replica.under_way.pop_front();
  }
  replica.confirmed = confirm;
  replica.heard = now;
}

void CopyFeed::Feed() {
  for (auto next = replicas_.begin(); next != replicas_.end();) {
    const auto replica = next++;  // It may be given up.
    FeedOne(replica->first, replica->second);
  }
}

void CopyFeed::FeedOne(LinkId link, Replica& replica) {
  const ShardLog& log = copy_->log();
  while (copy_->health().ok()) {
    const bool copying = replica.copied < kSlotCount;
    if (replica.next <= log.before().offset) return HangUp(link);
    if (!HasRoom(replica)) return;
    if (replica.pieces) {
      SendSlots(link, replica);  // A slot is as it was at the last record that was sent.
    } else if (replica.next <= log.end().offset) {
      SendRecords(link, replica);
    } else if (copying) {
      SendSlots(link, replica);
    } else {
      return;
    }
  }
}

void CopyFeed::SendRecords(LinkId link, Replica& replica) {
  RecordsMessage message{term_, safe_, {}};
  size_t bytes = 0;
  while (replica.next <= copy_->log().end().offset && bytes < kMessageBytes &&
         message.records.size() < kMostRecords) {
    message.records.push_back(copy_->log().At(replica.next++));
    bytes += message.records.back()->data.size();
  }
  Send(link, replica, std::move(message), bytes);
}

void CopyFeed::SendSlots(LinkId link, Replica& replica) {
  SlotsMessage message;
  size_t bytes = 0;
  for (int looked = 0; looked < kMostSlots && bytes < kMessageBytes; ++looked) {
    if (replica.copied == kSlotCount) break;
    const SlotId slot{static_cast<uint16_t>(replica.copied)};
    if (!replica.pieces) {
      // The next one would have changes in it that are still to be sent.
      if (replica.next <= copy_->log().end().offset) break;
      replica.pieces = copy_->Copy(slot);
    }
    if (replica.piece.empty()) {
      absl::StatusOr<std::string> piece = copy_->NextOf(replica.pieces);
      if (!piece.ok()) return;
      replica.piece = *std::move(piece);
      replica.piece_sent = 0;
    }
    if (replica.piece.empty()) {  // There are no more.
      replica.pieces = nullptr;
      ++replica.copied;
      continue;
    }
    std::string part = replica.piece.substr(replica.piece_sent, kMessageBytes - bytes);
    bytes += part.size();
    replica.piece_sent += part.size();
    const bool last = replica.piece_sent == replica.piece.size();
    message.parts.push_back({slot, std::move(part), last});
    if (last) replica.piece = std::string();  // It may have been long.
  }
  message.complete = replica.copied;
  Send(link, replica, std::move(message), bytes);
}

bool CopyFeed::IsCurrent(const Replica& replica) const {
  return replica.copied == kSlotCount && replica.next > copy_->log().end().offset &&
         HasRoom(replica);
}

std::optional<LinkId> CopyFeed::NextToCompare() const {
  const bool copying = std::any_of(replicas_.begin(), replicas_.end(), [](const auto& replica) {
    return replica.second.copied < kSlotCount;
  });
  if (replicas_.empty() || copying) return std::nullopt;
  const auto next = std::next(replicas_.begin(), compared_ % replicas_.size());
  if (!IsCurrent(next->second)) return std::nullopt;
  return next->first;
}

SlotDigests CopyFeed::NextDigests() {
  if (copy_->comparing()) return copy_->GoOnComparing().value_or(SlotDigests());
  compares_ = NextToCompare();
  if (!compares_) return {};
  // A state machine that makes copies differ shows it where the last write was. What was damaged
  // otherwise shows when it is its turn.
  const ShardLog& log = copy_->log();
  const bool written =
      std::exchange(compare_written_, !compare_written_) && log.before().offset < log.end().offset;
  if (written) return copy_->Digests(log.At(log.end().offset)->slot);
  SlotDigests digests = copy_->Digests(compare_next_);
  const size_t next = compare_next_.value + digests.digests.size() + (digests.more ? 1 : 0);
  compare_next_.value = next % kSlotCount;
  if (next >= kSlotCount) ++compared_;
  return digests;
}

void CopyFeed::Tick(Instant now) {
  Feed();
  const SlotDigests digests = NextDigests();
  std::vector<LinkId> silent;
  for (auto& [link, replica] : replicas_) {
    if (now - replica.heard > patience_) {
      silent.push_back(link);
    } else if (!digests.Empty() && link == compares_) {
      Send(link, replica, RecordsMessage{term_, safe_, {}, digests});
    } else if (replica.under_way.empty() && !replica.pieces) {
      Send(link, replica, RecordsMessage{term_, safe_, {}});
    }
  }
  for (const LinkId link : silent) HangUp(link);
}

std::vector<ConfirmedCopy> CopyFeed::Confirmed() const {
  std::vector<ConfirmedCopy> confirmed;
  for (const auto& [link, replica] : replicas_) {
    const ConfirmMessage& told = replica.confirmed;
    if (told.copy == 0 || confirmed.size() + 1 >= kMaxCopies) continue;
    confirmed.push_back({{replica.node, told.copy}, told.term, told.offset});
  }
  return confirmed;
}

std::vector<CopyFeed::Progress> CopyFeed::ProgressOfAll() const {
  std::vector<Progress> all;
  for (const auto& [link, replica] : replicas_) {
    all.push_back({link, replica.node, replica.confirmed.offset, replica.copied});
  }
  return all;
}

}  // namespace clusterkit
