#include "service/splits/slot_arrivals.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "service/splits/move_window.h"
#include "slots/slot_sets.h"

namespace clusterkit {
namespace {

using State = SlotLedger::State;
using Stage = OfferMessage::Stage;

// A claim that had no effect is repeated.
constexpr absl::Duration kClaimAgain = absl::Milliseconds(200);
// A claim costs a commit of the record, so it waits this long for the other slots of its batch.
constexpr absl::Duration kGatherClaim = absl::Milliseconds(20);
// Of slots of which nothing is heard any more.
constexpr absl::Duration kForget = absl::Minutes(1);
constexpr size_t kMostQuestions = 1000;
constexpr size_t kMostArriving = 1000;

}  // namespace

void SlotArrivals::Advance(const ShardAssignment& assigned, bool leased, Instant now) {
  Confirm();
  // A copy of this shard that hangs is left out even if the source does not wait for that.
  if (!copy_->ledger().arriving().empty()) (void)records_->IsSafe(copied_);
  Forget(assigned, now);
  for (const auto& [slot, asked] : std::exchange(fenced_, {}))
    OnOffer(asked.first, asked.second, assigned, now);
  // The controller takes a claim only from a shard's present primary, so a successor need
  // not outwait the lease of its predecessor while nobody serves these slots.
  if (leased || now < assigned.safe_until()) Claim(assigned, now);
  if (leased && assigned.copies->agreed.tainted) Inherit(assigned);
}

void SlotArrivals::HangUp(LinkId link) {
  effects_->hang_up.push_back(link);
  OnLinkDown(link);
}

void SlotArrivals::OnLinkDown(LinkId link) {
  sources_.erase(link);
  std::erase_if(fenced_, [&](const auto& asked) { return asked.second.first == link; });
  std::erase_if(questions_, [&](const Question& question) { return question.link == link; });
}

// While this shard waits to hear that a slot was taken elsewhere, it has the only safe data.
bool SlotArrivals::MayCome(SlotId slot, uint64_t number, const ShardAssignment& assigned) const {
  const SlotLedger& ledger = copy_->ledger();
  if (const auto entry = ledger.Find(slot)) {
    return entry->state == State::kGone && entry->number < number;
  }
  return !assigned.slots.Contains(slot);
}

bool SlotArrivals::Fits(const PartsMessage::Part& part, const ShardAssignment& assigned) const {
  const auto& arriving = copy_->ledger().arriving();
  const auto found = arriving.find(part.slot);
  if (part.piece == 1) {
    if (!MayCome(part.slot, part.number, assigned)) return false;
    if (found == arriving.end()) return arriving.size() < kMostArriving;
    // A leader that was replaced, and does not know it, is no match for its successor.
    return std::tie(part.number, part.at) >= std::tie(found->second.number, found->second.at);
  }
  if (found == arriving.end() || found->second.number != part.number) return false;
  const SlotLedger::Arrival& here = found->second;
  if (part.piece == 0) return here.pieces == 0 && here.at == part.after;
  return here.pieces == part.piece - 1 && here.at == part.at;
}

void SlotArrivals::OnParts(LinkId link, const PartsMessage& parts, const ShardAssignment& assigned,
                           Instant now) {
  for (const PartsMessage::Part& part : parts.parts) {
    if (!Fits(part, assigned)) return HangUp(link);  // The source begins anew.
    heard_[part.slot] = now;
    copied_ = copy_->Write(Record::Kind::kCopy, part.slot,
                           EncodeCopy({part.number, part.piece, part.at}, part.data), part.header);
  }
  Source& source = sources_[link];
  ++source.messages;
  source.unsafe.push_back(copy_->log().end().offset);
}

void SlotArrivals::Confirm() {
  for (auto& [link, source] : sources_) {
    const size_t before = source.unsafe.size();
    while (!source.unsafe.empty() && records_->IsSafe(source.unsafe.front())) {
      source.unsafe.pop_front();
    }
    if (source.unsafe.size() == before) continue;
    ConfirmMessage confirm;
    confirm.taken = source.messages - source.unsafe.size();
    effects_->send.emplace_back(link, confirm);
  }
}

// An earlier move of the slot may have been called off, although this log has taken the slot, or is
// about to. The source exports the slot anew only after an answer, and by then no earlier move can
// bring the slot here. So this shard never claims old data.
bool SlotArrivals::FenceEarlierMoves(const OfferMessage& offer, const ShardAssignment& assigned) {
  const SlotLedger& ledger = copy_->ledger();
  if (ledger.handed_off().contains(offer.slot)) return false;
  if (ledger.Find(offer.slot).value_or(SlotLedger::Entry()).number + 1 < offer.number) {
    if (assigned.ShardOf(offer.slot).value_or(assigned.self.shard) == assigned.self.shard)
      return false;
    records_->Write(Record::Kind::kDrop, offer.slot, EncodeFence(offer.number - 1));
  }
  return records_->IsSafe(offer.slot);
}

void SlotArrivals::OnOffer(LinkId link, const OfferMessage& offer, const ShardAssignment& assigned,
                           Instant now) {
  const SlotLedger& ledger = copy_->ledger();
  const SlotId slot = offer.slot;
  if (offer.stage == Stage::kPlanned && !FenceEarlierMoves(offer, assigned)) {
    // The answer follows as soon as the fence is safe.
    if (!records_->IsSafe(slot) && fenced_.size() < kMostQuestions)
      fenced_.emplace(slot, std::pair(link, offer));
    return;
  }
  const auto entry = ledger.Find(slot);
  const uint64_t number = entry ? entry->number : 0;
  const auto arriving = ledger.arriving().find(slot);
  Position at;
  if (arriving != ledger.arriving().end()) {
    heard_[slot] = now;
    const SlotLedger::Arrival& here = arriving->second;
    if (here.number == offer.number && here.pieces == 0) at = here.at;
  }

  bool taken = offer.stage != Stage::kPlanned && number >= offer.number;
  if (!taken && (offer.stage == Stage::kEmpty ||
                 (offer.stage == Stage::kComplete && at != Position() && at == offer.at))) {
    records_->Write(Record::Kind::kTake, slot,
                    EncodeTake(offer.number, offer.stage == Stage::kEmpty, offer.marks));
    taken = true;
  } else if (!taken && offer.stage == Stage::kComplete) {
    return HangUp(link);  // The source begins anew.
  } else if (!taken && number < offer.number && !MayCome(slot, offer.number, assigned)) {
    return;  // Not yet.
  }
  if (!taken) {
    effects_->send.emplace_back(link, HasMessage{slot, number, at});
  } else if (questions_.size() < kMostQuestions) {
    questions_.push_back({link, slot, offer.number});
  }
}

// After that the source hears that the slot was taken.
void SlotArrivals::Claim(const ShardAssignment& assigned, Instant now) {
  const SlotLedger& ledger = copy_->ledger();
  if ((!ledger.has_entries() || ledger.taken().Empty()) && questions_.empty()) return;
  if (std::exchange(seen_, assigned.version) != assigned.version)
    claimed_ = {};  // The metadata may allow the claim by now.
  SlotSet unclaimed = copy_->ledger().taken(), missing;
  unclaimed.Remove(assigned.slots);
  unclaimed.ForEach([&](SlotId slot) {
    if (records_->IsSafe(slot)) missing.Add(slot);
  });
  // A few slots may be busy ones, whose clients should not wait.
  if (missing.Empty() || missing == unclaimed ||
      std::cmp_less_equal(unclaimed.Count(), MoveWindow::kMostHeavy)) {
    gathers_since_.reset();
  } else if (!gathers_since_) {
    gathers_since_ = now;
  }
  const bool gathers = gathers_since_ && now - *gathers_since_ < kGatherClaim;
  if (!gathers && !missing.Empty() && (missing != claimed_ || now - claimed_at_ >= kClaimAgain)) {
    claimed_ = missing;
    claimed_at_ = now;
    effects_->claim = missing;
  }
  std::erase_if(questions_, [&](const Question& question) {
    if (!records_->IsSafe(question.slot) || missing.Contains(question.slot)) return false;
    effects_->send.emplace_back(question.link, TakenMessage{question.slot, question.number});
    return true;
  });
}

// A recovery may give this shard slots that it once gave away. They begin without data.
void SlotArrivals::Inherit(const ShardAssignment& assigned) {
  if (std::exchange(inherited_, assigned.version) == assigned.version) return;
  SlotSet back = Common(assigned.slots, copy_->ledger().away());
  for (const metadata::Export& entry : assigned.exports) back.Remove(entry.slots);
  back.ForEach([this](SlotId slot) {
    const SlotLedger::Entry entry = *copy_->ledger().Find(slot);
    if (entry.state != State::kGone) return;
    records_->Write(Record::Kind::kTake, slot, EncodeTake(entry.number + 1, /*empty=*/true));
  });
}

// A move may be called off, and a recovery may give the slot to this shard.
void SlotArrivals::Forget(const ShardAssignment& assigned, Instant now) {
  std::vector<SlotId> lost;
  for (const auto& [slot, arrival] : copy_->ledger().arriving()) {
    const Instant heard = heard_.try_emplace(slot, now).first->second;
    const bool ours = !copy_->ledger().Find(slot) && assigned.slots.Contains(slot);
    if (now - heard > kForget || ours) lost.push_back(slot);
  }
  for (const SlotId slot : lost) {
    heard_.erase(slot);
    copy_->Write(Record::Kind::kDrop, slot, EncodeMove(0));
  }
}

}  // namespace clusterkit
