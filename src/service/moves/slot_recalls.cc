// These functions get back the slots that were handed off to a shard that is lost.

#include <set>
#include <utility>
#include <vector>

#include "service/moves/slot_departures.h"

namespace clusterkit {
namespace {

// The record still gives the slot to this shard, so the move can be called off.
bool EndsByRecord(const ShardAssignment& assigned, SlotId slot) {
  return assigned.recorded() && assigned.slots.Contains(slot);
}

}  // namespace

// The target's word alone does not make this shard drop the data.
void SlotDepartures::DropTaken(const ShardAssignment& assigned) {
  std::erase_if(taken_, [&](const auto& taken) {
    const auto [slot, number] = taken;
    if (!copy_->ledger().handed_off().contains(slot)) return true;
    if (EndsByRecord(assigned, slot)) return false;
    Drop(slot, number);
    return true;
  });
}

// The slot is served again once the record no longer exports it, and moves when its target is back.
void SlotDepartures::CallOff(const ShardAssignment& assigned) {
  std::vector<SlotId> called_off;
  for (const SlotId slot : copy_->ledger().handed_off()) {
    if (Judge(assigned, copy_->ledger().Find(slot)->peer).lives || !EndsByRecord(assigned, slot))
      continue;
    // A request for the mark may not show in the assignment yet.
    if (marked_at_.erase(slot) > 0 || assigned.PeerOf(slot)) {
      effects_->unmark.push_back(slot);
    } else if (!assigned.exporting.Contains(slot)) {
      called_off.push_back(slot);
    }
  }
  for (const SlotId slot : called_off) BeginAnew(slot);
}

SlotSet SlotDepartures::TakeBack(const ShardAssignment& assigned) {
  SlotSet back;
  for (const SlotId slot : copy_->ledger().handed_off()) {
    const SlotLedger::Entry entry = *copy_->ledger().Find(slot);
    if (Judge(assigned, entry.peer).lives) continue;
    if (!EndsByRecord(assigned, slot)) recalls_.try_emplace(slot, Recall{entry.number});
    back.Add(slot);
  }
  return back;
}

void SlotDepartures::AskAnew(Recall& recall) {
  recall.asked.clear();
  recall.round = ++rounds_;
  recall.again = Instant::InfinitePast();
}

void SlotDepartures::OnAnswer(const ShardId& shard, const HasMessage& has) {
  const auto recall = recalls_.find(has.slot);
  if (recall == recalls_.end() || recall->second.round != has.at.term.value) return;
  if (has.number <= recall->second.number) {
    recall->second.asked.insert(shard);
    return;
  }
  // Somebody had it later, and may have passed it on to a shard that was asked before.
  recall->second.number = has.number;
  AskAnew(recall->second);
}

// The lost shard may have passed a slot on, and the next one, too.
void SlotDepartures::Ask(const ShardAssignment& assigned, Instant now) {
  if (recalls_.empty()) return;
  const std::optional<std::set<ShardId>> others = assigned.LivingShards();
  if (!others) return;
  for (auto next = recalls_.begin(); next != recalls_.end();) {
    const auto recall = next++;
    if (IsDecided(recall->first, recall->second, *others, assigned, now)) recalls_.erase(recall);
  }
}

bool SlotDepartures::IsDecided(SlotId slot, Recall& recall, const std::set<ShardId>& others,
                               const ShardAssignment& assigned, Instant now) {
  const auto entry = copy_->ledger().Find(slot);
  if (!entry || entry->state != SlotLedger::State::kHandedOff || others.contains(entry->peer) ||
      EndsByRecord(assigned, slot)) {
    return true;
  }
  // Who has died since may have passed it on to a shard that was asked before.
  if (std::exchange(recall.living, others) != others) AskAnew(recall);
  const bool again = now >= recall.again;
  if (again) recall.again = now + kRepeat;
  bool all = true;
  for (const ShardId& shard : others) {
    if (recall.asked.contains(shard)) continue;
    all = false;
    Peer* peer = again ? Reach(assigned, shard, now) : nullptr;
    if (peer == nullptr) continue;
    peer->asked = true;
    const Position question{Epoch{recall.round}, 0};
    effects_->send.emplace_back(
        peer->link, OfferMessage{slot, entry->number, OfferMessage::Stage::kLost, question});
  }
  if (!all) return false;
  records_->Write(Record::Kind::kKeep, slot, EncodeMove(recall.number + 1));
  effects_->unmark.push_back(slot);
  if (assigned.recorded()) effects_->seize.push_back(slot);
  return true;
}

}  // namespace clusterkit
