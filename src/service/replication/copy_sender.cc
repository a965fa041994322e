#include "service/replication/copy_sender.h"

#include <algorithm>
#include <utility>

namespace clusterkit {
namespace {

// A message ends with the record that reaches one of these limits. A larger slot is split.
constexpr size_t kMessageBytes = 64 << 10;
constexpr size_t kMostRecords = 1024;
// One message covers at most so many slots, because even empty slots take time.
constexpr int kMostSlots = 1024;
// These windows limit the messages that a replica has not confirmed yet. A snapshot has a window of
// its own, so that the snapshot and the log cannot starve each other.
constexpr size_t kLogWindow = 32;
constexpr size_t kSnapshotWindow = 4;
constexpr size_t kLogWindowBytes = size_t{2} << 20;
constexpr size_t kMostReplicas = 64;
constexpr absl::Duration kLeastSnapshotStall = absl::Milliseconds(250);  // See MustWaitForOthers().

}  // namespace

void CopySender::Send(LinkId link, Replica& replica, CopyMessage message, size_t bytes) {
  if (auto* records = std::get_if<RecordsMessage>(&message)) {
    records->time = std::exchange(replica.time_due, 0);
    records->echo = std::exchange(replica.echo_due, 0);
    records->probe = std::exchange(replica.probe_due, 0);
    records->queue_moved = std::exchange(replica.queue_due, false);
    if (records->outvoted || !records->digests.Empty()) records->copies = DigestOfCopies();
  }
  const bool slots = std::holds_alternative<SlotsMessage>(message);
  replica.inflights.Add({bytes, slots, round_, std::max(ticked_at_, replica.heard)});
  replica.round_sent = round_;
  outgoing_.emplace_back(link, std::move(message));
}

bool CopySender::HasRoom(const Replica& replica) {
  return replica.inflights.of_log() < kLogWindow && replica.inflights.bytes() < kLogWindowBytes;
}

// A slot begins only when the whole log is sent. Otherwise its snapshot would contain changes that
// the replica then gets again as records.
bool CopySender::MaySendSlots(const Replica& replica) const {
  return replica.state() == State::kSnapshot && replica.inflights.of_snapshot() < kSnapshotWindow &&
         (rate_ == 0 || replica.snapshot->debt <= 0) &&
         (replica.amid_slot() || replica.next > copy_->log().end().offset) && copy_->health().ok();
}

bool CopySender::HasWork() const {
  return std::any_of(replicas_.begin(), replicas_.end(),
                     [this](const auto& replica) { return MaySendSlots(replica.second); });
}

bool CopySender::IsIdle() const {
  return std::ranges::all_of(replicas_, [this](const auto& entry) {
    const Replica& replica = entry.second;
    return replica.state() == State::kReplicate && replica.inflights.empty() &&
           replica.confirmed.offset == copy_->log().end().offset;
  });
}

bool CopySender::Holds(SlotId slot) const {
  return std::any_of(replicas_.begin(), replicas_.end(), [&](const auto& entry) {
    const Replica& replica = entry.second;
    return (replica.deferred_bytes() > most_deferred_bytes_ &&
            replica.slots_sent() == slot.value) ||
           (replica.draining && replica.draining->first == slot);
  });
}

SlotSet CopySender::SlotsToSend(const FollowMessage& follow) const {
  const std::optional<Position> shared = copy_->log().history().LastShared(follow.history);
  if (!shared || shared->offset < follow.recent_from) return SlotsFrom(0);
  SlotSet slots = copy_->log().changes().After(shared->offset).value_or(SlotsFrom(0));
  if (*shared != follow.history.end()) slots.Add(follow.recent);
  slots.Add(follow.missing);
  return slots;
}

// A replica cannot be elected from the beginning of its snapshot until the voters know its new
// copy. If all were in that state at once, the safe writes would be here alone. But neither a
// snapshot that stands still nor a longer one keeps the shard from getting its second copy back.
bool CopySender::MustWaitForOthers(int slots, Instant now) const {
  return std::any_of(replicas_.begin(), replicas_.end(), [&](const auto& entry) {
    const Replica& other = entry.second;
    const CopyId id{other.node, other.confirmed.copy};
    const bool known = !in_sync_ || std::binary_search(in_sync_->begin(), in_sync_->end(), id);
    const bool finished = other.state() == State::kReplicate && known;
    // Writes may wait meanwhile. So a replica whose disk has shown no life may stand still only
    // about as long as its snapshot has run.
    const absl::Duration tolerated =
        other.confirmed.offset >= other.first_sync
            ? timeout_
            : std::min(kLeastSnapshotStall + (other.advanced - other.began), timeout_);
    return !finished && now - other.advanced <= tolerated &&
           (!other.snapshot || other.snapshot->missing.Count() <= slots);
  });
}

// Only a replica that has nothing to lose tries again, until the slot has changed.
bool CopySender::WouldFail(const SlotSet& slots, bool has_data, Instant now) const {
  return uncopied_ && slots.Contains(uncopied_->slot) &&
         (now < uncopied_->again ||
          (has_data && !copy_->log().changes().HasChanged(uncopied_->slot, uncopied_->offset)));
}

void CopySender::HangUp(LinkId link) {
  replicas_.erase(link);
  outgoing_.emplace_back(link, std::nullopt);
}

void CopySender::OnFollow(LinkId link, const FollowMessage& follow, Instant now) {
  std::vector<LinkId> former;
  for (const auto& [other, replica] : replicas_) {
    if (replica.node == follow.node || other == link) former.push_back(other);
  }
  for (const LinkId other : former) {
    if (other == link) return HangUp(link);  // The replica has asked twice on one link.
    HangUp(other);
  }
  if (replicas_.size() >= kMostReplicas) return HangUp(link);
  std::optional<Position> shared = copy_->log().LastShared(follow.ends);
  // All copies that were adopted amid a snapshot begin at one such position, whatever their data.
  if (shared && shared->term == Epoch{} && shared->offset > 0) shared.reset();
  const SlotSet slots = shared ? SlotSet() : SlotsToSend(follow);
  const bool has_data = !follow.ends.empty() && follow.ends.front() != Position();
  if (WouldFail(slots, has_data, now)) return HangUp(link);
  if (!shared && has_data && MustWaitForOthers(slots.Count(), now)) {
    return HangUp(link);  // The replica keeps its data for now, and asks again.
  }
  Replica& replica = replicas_[link];
  replica.node = follow.node;
  replica.began = replica.heard = replica.advanced = now;
  if (advanced_ == Instant::InfinitePast()) advanced_ = now;
  // A confirmation of nothing may be as old as this request, which may have waited for long.
  replica.taken_sent_at = Instant::InfiniteFuture();
  const Position end = copy_->log().end();
  replica.first_sync = shared ? std::min(shared->offset + 1, end.offset) : end.offset;
  if (shared) {
    replica.next = shared->offset + 1;
    Send(link, replica, ResumeMessage{term_, shared->offset, end.offset});
  } else {
    replica.next = end.offset + 1;
    if (!slots.Empty()) replica.snapshot = Replica::Snapshot{slots, NextSlotOf(slots, 0)};
    Send(link, replica,
         ReplaceMessage{term_, end, copy_->ledger().Encode(), copy_->log().history(), slots,
                        copy_->loading()});
  }
  replica.skipped = replica.next - 1;
}

void CopySender::OnConfirm(LinkId link, const ConfirmMessage& confirm, Instant now) {
  const auto found = replicas_.find(link);
  if (found == replicas_.end()) return;
  Replica& replica = found->second;
  if (confirm.taken > replica.inflights.sent() || confirm.offset >= replica.next)
    return HangUp(link);
  while (replica.inflights.taken() < confirm.taken) {
    const Inflights::Message sent = replica.inflights.TakeOldest();
    replica.round_taken = std::max(replica.round_taken, sent.round);
    replica.taken_sent_at = sent.at;
    if (sent.of_snapshot) {
      replica.advanced = now;
      if (!uncopied_) advanced_ = now;
    }
  }
  if (replica.draining && confirm.taken >= replica.draining->second) replica.draining.reset();
  if (replica.confirmed.offset > 0 && confirm.offset > replica.confirmed.offset) advanced_ = now;
  replica.confirmed = confirm;
  replica.stamp = std::max(replica.stamp, confirm.stamp);
  replica.heard = now;
}

// The replica itself has said nothing, so it does not count as heard.
void CopySender::OnPong(LinkId link, uint64_t round) {
  if (const auto found = replicas_.find(link); found != replicas_.end())
    found->second.round_taken = std::max(found->second.round_taken, round);
}

void CopySender::Feed(const TimeSlice& slice) {
  for (auto next = replicas_.begin(); next != replicas_.end();) {
    const auto replica = next++;  // FeedOne() may erase the replica.
    FeedOne(replica->first, replica->second, slice);
  }
}

void CopySender::FeedOne(LinkId link, Replica& replica, const TimeSlice& slice) {
  const CopyLog& log = copy_->log();
  while (copy_->health().ok()) {
    if (replica.next <= log.before().offset) return HangUp(link);
    if (replica.next <= log.end().offset && HasRoom(replica)) {
      SendRecords(link, replica);
    } else if (MaySendSlots(replica) && !slice.Over()) {
      if (!SendSlots(link, replica, slice)) return HangUp(link);
    } else if ((replica.round_sent < round_ || replica.probe_due != 0) && IsCurrent(replica)) {
      if (replica.probe_due != 0 || pings_ == nullptr || !pings_->Ping(link, round_))
        Send(link, replica, RecordsMessage{term_, safe_, {}});
      replica.round_sent = round_;
    } else {
      return;
    }
  }
}

void CopySender::SendRecords(LinkId link, Replica& replica) {
  const CopyLog& log = copy_->log();
  const uint64_t first = replica.next, last = std::min(log.end().offset, first + kMostRecords - 1);
  size_t bytes = 0;
  for (; replica.next <= last && bytes < kMessageBytes; ++replica.next) {
    if (bytes >= kMessageBytes / 4 && log.BeginsBlock(replica.next)) break;  // That spares a copy.
    bytes += log.DataBytesAt(replica.next);
    if (!replica.amid_slot()) continue;
    const RecordView record = log.At(replica.next);
    if (record.slot.value == replica.snapshot->slot)
      replica.snapshot->open->deferred_bytes += record.Bytes();
  }
  Send(link, replica, RecordsMessage{term_, safe_, log.From(first, replica.next - first)}, bytes);
}

bool CopySender::SendSlots(LinkId link, Replica& replica, const TimeSlice& slice) {
  Replica::Snapshot& snapshot = *replica.snapshot;
  SlotsMessage message;
  size_t bytes = 0;
  for (int looked = 0; looked < kMostSlots && bytes < kMessageBytes; ++looked) {
    if (snapshot.slot == kSlotCount || (looked > 0 && slice.Over())) break;
    const SlotId slot{static_cast<uint16_t>(snapshot.slot)};
    if (!snapshot.open) {
      // The next slot must wait for the log: see MaySendSlots().
      if (replica.next <= copy_->log().end().offset) break;
      snapshot.open = Replica::OpenSlot{copy_->machine().Copy(slot)};
    }
    Replica::OpenSlot& open = *snapshot.open;
    if (open.piece.data.empty()) {
      absl::StatusOr<SlotPiece> piece = copy_->machine().NextOf(slot, open.pieces);
      if (!piece.ok()) {
        uncopied_ = {slot, copy_->log().end().offset, replica.heard + timeout_};
        return false;
      }
      open.piece = *std::move(piece);
      open.piece_sent = 0;
    }
    if (open.piece.data.empty()) {  // The slot has no more pieces.
      if (uncopied_ && uncopied_->slot == slot) uncopied_.reset();
      // The replica takes no new records meanwhile, and must not fall behind the log again.
      if (open.deferred_bytes > most_deferred_bytes_ / 8)
        replica.draining = {slot, replica.inflights.sent() + 1};
      snapshot.open.reset();
      snapshot.missing.Remove(slot);
      snapshot.slot = NextSlotOf(snapshot.missing, snapshot.slot);
      continue;
    }
    std::string part = open.piece.data.substr(open.piece_sent, kMessageBytes - bytes);
    bytes += part.size();
    open.piece_sent += part.size();
    const bool last = open.piece_sent == open.piece.data.size();
    message.parts.push_back({slot, std::move(part), last, open.piece.of_requests});
    if (last) open.piece = SlotPiece();  // This frees the memory of a long piece.
  }
  message.complete = snapshot.slot;
  replica.skipped = copy_->log().end().offset;
  snapshot.debt += static_cast<double>(bytes);
  if (snapshot.slot == kSlotCount) replica.snapshot.reset();
  Send(link, replica, std::move(message), bytes);
  return true;
}

bool CopySender::IsCurrent(const Replica& replica) const {
  return replica.state() != State::kSnapshot && replica.next > copy_->log().end().offset &&
         HasRoom(replica);
}

std::optional<LinkId> CopySender::NextToCompare() const {
  const bool copying = std::any_of(replicas_.begin(), replicas_.end(), [](const auto& replica) {
    return replica.second.state() == State::kSnapshot;
  });
  if (replicas_.empty() || copying) return std::nullopt;
  const auto next = std::next(replicas_.begin(), compared_ % replicas_.size());
  if (!IsCurrent(next->second)) return std::nullopt;
  return next->first;
}

SlotDigests CopySender::NextDigests() {
  if (copy_->comparison().under_way()) return copy_->comparison().GoOn().value_or(SlotDigests());
  compares_ = NextToCompare();
  if (!compares_) return {};
  // A state machine that is not deterministic makes copies differ in the slot of the last write.
  // Other damage is found by the pass through all slots.
  const CopyLog& log = copy_->log();
  const uint64_t end = log.end().offset;
  if (std::exchange(compare_written_, !compare_written_)) {
    if (inquiry_) return copy_->comparison().Digests(inquiry_->slot, inquiry_->number);
    if (log.before().offset < end && std::exchange(compared_write_, end) != end)
      return copy_->comparison().Digests(log.At(end).slot);
  }
  SlotDigests digests = copy_->comparison().Digests(compare_next_);
  const size_t next = compare_next_.value + digests.digests.size() + (digests.more ? 1 : 0);
  compare_next_.value = next % kSlotCount;
  if (next >= kSlotCount) ++compared_;
  return digests;
}

void CopySender::AdvanceInquiry() {
  if (replicas_.size() < 2) return inquiry_.reset();  // Two copies have no majority.
  if (!inquiry_) {
    for (const auto& [link, replica] : replicas_) {
      if (replica.confirmed.disputed) inquiry_ = {++inquiries_, *replica.confirmed.disputed};
    }
    return;
  }
  std::map<uint64_t, size_t> votes = {{0, 1}};  // By ConfirmMessage::dissent, with the leader's.
  for (const auto& [link, replica] : replicas_) {
    if (replica.confirmed.inquiry != inquiry_->number) return;
    ++votes[replica.confirmed.dissent];
  }
  const SlotId slot = std::exchange(inquiry_, std::nullopt)->slot;
  const size_t all = replicas_.size() + 1;
  const auto majority =
      std::ranges::find_if(votes, [all](const auto& vote) { return 2 * vote.second > all; });
  if (majority == votes.end()) return;
  if (majority->first != 0) {
    outvoted_ = slot;
    return;
  }
  for (auto& [link, replica] : replicas_) {
    if (replica.confirmed.dissent == 0) continue;
    Send(link, replica,
         RecordsMessage{.term = term_, .safe = safe_, .records = {}, .outvoted = true});
  }
}

uint64_t CopySender::DigestOfCopies() const {
  uint64_t sum = copy_->number();
  for (const auto& [link, replica] : replicas_) sum += replica.confirmed.copy;
  return sum;
}

void CopySender::OnQueueMoved(Instant at) {
  if (std::exchange(queue_moved_at_, at) == at) return;
  for (auto& [link, replica] : replicas_) replica.queue_due = true;
}

void CopySender::Tick(Instant now, uint64_t time, bool compares) {
  const absl::Duration passed = std::min(now - std::exchange(ticked_at_, now), absl::Seconds(1));
  // What a tick allows is not saved up for later ones.
  for (auto& [link, replica] : replicas_) {
    replica.CheckInvariants(copy_->log().end().offset, round_);
    replica.time_due = time;
    replica.echo_due = replica.stamp;
    if (auto& snapshot = replica.snapshot)
      snapshot->debt = std::max(snapshot->debt, 0.0) - rate_ * absl::ToDoubleSeconds(passed);
  }
  Feed(TimeSlice::Spent());
  AdvanceInquiry();
  const SlotDigests digests = compares ? NextDigests() : SlotDigests();
  std::vector<LinkId> silent;
  for (auto& [link, replica] : replicas_) {
    if (now - replica.advanced > timeout_) replica.draining.reset();
    const bool blocks_writes = replica.deferred_bytes() > most_deferred_bytes_;
    if (now - (blocks_writes ? replica.advanced : replica.heard) > timeout_) {
      silent.push_back(link);
    } else if (!digests.Empty() &&
               (link == compares_ || (digests.inquiry != 0 && IsCurrent(replica)))) {
      Send(link, replica, RecordsMessage{term_, safe_, {}, digests});
    } else if (replica.inflights.empty() && !replica.amid_slot()) {
      Send(link, replica, RecordsMessage{term_, safe_, {}});
    }
  }
  for (const LinkId link : silent) HangUp(link);
}

std::vector<ConfirmedCopy> CopySender::Confirmed() const {
  std::vector<ConfirmedCopy> confirmed;
  confirmed.reserve(replicas_.size());
  for (const auto& [link, replica] : replicas_) {
    const ConfirmMessage& told = replica.confirmed;
    if (told.copy == 0 || confirmed.size() + 1 >= kMaxCopies) continue;
    confirmed.push_back({{replica.node, told.copy}, told.term, told.offset});
  }
  return confirmed;
}

const NodeId* CopySender::NodeAt(LinkId link) const {
  const auto found = replicas_.find(link);
  return found == replicas_.end() ? nullptr : &found->second.node;
}

// A silent replica may have room again, and this leader may be the one that is cut off. A refusal
// would be final for the client, whereas a write that waits is repeated at the successor.
int CopySender::CountLowOnSpace(const std::vector<CopyId>& copies, Instant since) const {
  return static_cast<int>(std::ranges::count_if(replicas_, [&](const auto& entry) {
    const Replica& replica = entry.second;
    return replica.confirmed.low_on_space && replica.heard > since &&
           std::ranges::contains(copies, replica.node, &CopyId::node);
  }));
}

uint64_t CopySender::ConfirmedRound(const std::vector<CopyId>& copies, const NodeId& self) const {
  uint64_t round = round_;
  for (const CopyId& copy : copies) {
    if (copy.node == self) continue;
    const auto found = std::ranges::find_if(replicas_, [&](const auto& entry) {
      const ConfirmMessage& told = entry.second.confirmed;
      return CopyId{entry.second.node, told.copy} == copy && told.term == term_;
    });
    round = std::min(round, found == replicas_.end() ? 0 : found->second.round_taken);
  }
  return round;
}

uint64_t CopySender::SkippedByAll(const std::vector<CopyId>& copies) const {
  std::optional<uint64_t> least;
  for (const auto& [link, replica] : replicas_) {
    if (std::ranges::contains(copies, replica.node, &CopyId::node))
      least = std::min(least.value_or(UINT64_MAX), replica.skipped);
  }
  return least.value_or(0);
}

void CopySender::OnProbe(LinkId link, uint64_t number, bool leased) {
  const auto found = replicas_.find(link);
  if (found != replicas_.end())
    found->second.probe = {number, leased ? 0 : BeginRound(), copy_->log().end().offset};
}

bool CopySender::has_probes() const {
  return std::ranges::any_of(replicas_,
                             [](const auto& entry) { return entry.second.probe.number != 0; });
}

void CopySender::AnswerProbes(uint64_t round) {
  for (auto& [link, replica] : replicas_) {
    if (replica.probe.number != 0 && replica.probe.round <= round && replica.probe.offset <= safe_)
      replica.probe_due = std::exchange(replica.probe, {}).number;
  }
}

std::vector<CopySender::Progress> CopySender::ProgressOfAll() const {
  std::vector<Progress> all;
  for (const auto& [link, replica] : replicas_) {
    all.push_back(
        {link, replica.node, replica.confirmed.offset, replica.slots_sent(), replica.heard});
  }
  return all;
}

}  // namespace clusterkit
