#include "service/moves/slot_recalls.h"

#include <optional>
#include <utility>

#include "base/check.h"

namespace clusterkit {

SlotSet SlotRecalls::TakeBack(const ShardAssignment& assigned) {
  SlotSet back;
  for (const SlotId slot : copy_->ledger().handed_off()) {
    const SlotLedger::Entry entry = *copy_->ledger().Find(slot);
    if (targets_->Judge(assigned, entry.peer).lives) continue;
    if (!EndsByRecord(assigned, slot)) recalls_.try_emplace(slot, Recall{entry.number});
    back.Add(slot);
  }
  return back;
}

void SlotRecalls::CheckInvariants() const {
  for (const auto& [slot, recall] : recalls_) {
    CLUSTERKIT_CHECK(recall.round <= rounds_);
    CLUSTERKIT_CHECK(recall.round > 0 || recall.asked.empty());
  }
}

void SlotRecalls::AskAnew(Recall& recall) {
  recall.asked.clear();
  recall.round = ++rounds_;
  recall.again = Instant::InfinitePast();
}

void SlotRecalls::OnAnswer(const ShardId& shard, const HasMessage& has) {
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
void SlotRecalls::Ask(const ShardAssignment& assigned, Instant now) {
  if (recalls_.empty()) return;
  const std::optional<std::set<ShardId>> others = assigned.LivingShards();
  if (!others) return;
  for (auto next = recalls_.begin(); next != recalls_.end();) {
    const auto recall = next++;
    if (IsDecided(recall->first, recall->second, *others, assigned, now)) recalls_.erase(recall);
  }
}

bool SlotRecalls::IsDecided(SlotId slot, Recall& recall, const std::set<ShardId>& others,
                            const ShardAssignment& assigned, Instant now) {
  const auto entry = copy_->ledger().Find(slot);
  if (!entry || entry->state != SlotLedger::State::kHandedOff || others.contains(entry->peer) ||
      EndsByRecord(assigned, slot)) {
    return true;
  }
  // Who has died since may have passed it on to a shard that was asked before.
  if (std::exchange(recall.living, others) != others) AskAnew(recall);
  const bool again = now >= recall.again;
  if (again) recall.again = now + MoveTargets::kRepeat;
  bool all = true;
  for (const ShardId& shard : others) {
    if (recall.asked.contains(shard)) continue;
    all = false;
    MoveTargets::Peer* peer = again ? targets_->Reach(assigned, shard, now) : nullptr;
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
