#include "group/slot_states.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "slots/slot_sets.h"

namespace clusterkit {
namespace {

using CustodyEntry = Custody::Entry;

bool IsHere(const CustodyEntry& entry) { return entry.here; }
bool IsOffered(const CustodyEntry& entry) {
  return entry.here && entry.released && entry.from.exports;
}

}  // namespace

void SlotStates::Follow(const metadata::Hosting& hosting, const NodeId& self, const SlotSet& held,
                        Instant now) {
  self_ = self;
  const metadata::Content& content = *hosting.version->content;
  const metadata::ShardDescriptor* shard = hosting.admitted ? content.ShardOf(self) : nullptr;
  // An earlier process of this member may have served the slots that its shard shows.
  if (shard != nullptr && shard->elected_process != hosting.process) shard = nullptr;
  if ((shard != nullptr ? shard->tenure : 0) != custody_.tenure()) importer_.Abandon();
  custody_.Follow(shard, held);
  tidy_ = false;
  awaited_ = {};
  calls_.state().SetAwaitsState(false);

  SlotSet away = custody_.All();
  const metadata::ShardDescriptor* own = content.ShardOf(self);
  if (own != nullptr) away.Remove(own->slots);
  SlotSet at_others = away.Empty() ? away : Common(away, content.Owned());
  const SlotSet claimed = Common(at_others, Offered());
  if (Common(claimed, claimed_) != claimed) offered_at_ = now;
  claimed_ = claimed;
  at_others.Remove(claimed);
  custody_.Forget(at_others);
}

SlotSet SlotStates::Prepare(const SlotSet& wanted, const SlotSet& held) {
  SlotSet waiting = wanted;
  waiting.Remove(held);
  if (waiting.Empty()) return wanted;
  custody_.Reclaim(waiting);
  if (calls_.stateful() == nullptr) return wanted;

  waiting.Remove(custody_.Where(IsHere));
  awaited_ = Common(waiting, custody_.Where([this](const CustodyEntry& entry) {
    return entry.from.exports && entry.from.owner != self_;
  }));
  SlotSet without_state = waiting, to_pull = awaited_;
  without_state.Remove(awaited_);
  // A partition has all its state or none.
  const auto whole = [this](const SlotSet& slots) {
    return partitions_.SlotsOf(partitions_.Touching(slots));
  };
  without_state = Common(whole(without_state), wanted);
  to_pull.Remove(without_state);
  to_pull.Remove(importer_.InFlight());
  without_state.Remove(whole(importer_.InFlight()));
  Empty(without_state);
  urgent_ = Common(urgent_, awaited_);
  importer_.Start(to_pull, urgent_);
  occupied_.Add(importer_.InFlight());

  for (const SlotSet& slots : emptying_) waiting.Add(slots);
  waiting.Remove(held);
  // A member that has nothing to serve yet is not ready, so a rollout waits for its first slots.
  calls_.state().SetAwaitsState(!waiting.Empty() && !held.Empty());
  SlotSet ready = wanted;
  ready.Remove(whole(waiting));
  return ready;
}

// A request with a false guard may have written to a slot after its last Drop.
void SlotStates::Empty(const SlotSet& slots) {
  if (slots.Empty()) return;
  SlotSet unheard = slots;
  unheard.Remove(custody_.All());
  const int lost = Common(slots, custody_.Where([](const CustodyEntry& entry) {
                     return !entry.from.owner.IsZero();
                   })).Count();
  if (lost > 0) {
    calls_.Say(absl::DataLossError(absl::StrCat(
        "this member gains ", lost,
        " of the slots without their state, which the former owner has not handed over")));
  }
  custody_.Change(slots, [](CustodyEntry& entry) {
    entry = {{entry.from.owner}, /*here=*/true, /*released=*/false, entry.tenure};
  });
  custody_.Set(unheard, {}, /*here=*/true);
  emptying_.push_back(slots);
  calls_.Ask(
      "Drop",
      [worker = calls_.stateful(), slots] {
        return CallHandler("Drop", [&] { worker->Drop(slots); });
      },
      [this](const absl::Status& thrown) {
        if (!thrown.ok()) calls_.Say(thrown);
        emptying_.pop_front();
        news_ = true;
      });
}

std::vector<Grant> SlotStates::OnGained(const Grant& grant) {
  std::vector<Grant> parts;
  SlotSet rest = grant.slots;
  for (const auto& [entry, covered] : custody_.entries()) {
    if (entry.from.owner.IsZero() || !covered.Intersects(rest)) continue;
    const SlotSet whole = partitions_.SlotsOf(partitions_.Within(Common(covered, rest)));
    if (!whole.Empty()) parts.push_back({whole, grant.token, entry.from.owner, entry.from.token});
    rest.Remove(whole);
  }
  if (!rest.Empty()) parts.push_back({rest, grant.token});
  const bool stateful = calls_.stateful() != nullptr;
  custody_.Set(grant.slots, {self_, grant.token, stateful}, /*here=*/true);
  if (stateful) occupied_.Add(grant.slots);
  return parts;
}

void SlotStates::Withhold(const SlotSet& slots) {
  custody_.Change(partitions_.SlotsOf(partitions_.Touching(slots)), [](CustodyEntry& entry) {
    entry.from.exports = entry.from.exports && !entry.here;
  });
}

void SlotStates::OnHang() {
  importer_.Abandon();
  Withhold(custody_.Where(IsHere));
}

bool SlotStates::Release(const SlotSet& slots, Instant now) {
  if (importer_.InFlight().Intersects(slots)) return false;
  const SlotSet before = Offered();
  custody_.Release(slots);
  if (Offered() != before) offered_at_ = now;
  return true;
}

void SlotStates::Reset() {
  importer_.Abandon();
  custody_ = {};
  awaited_ = claimed_ = {};
  tidy_ = false;
}

void SlotStates::Hurry(SlotId slot) {
  if (urgent_.Contains(slot)) return;
  SlotSet slots;
  slots.Add(slot);
  slots = Common(partitions_.SlotsOf(partitions_.Touching(slots)), awaited_);
  slots.Remove(urgent_);
  urgent_.Add(slots);
  news_ = news_ || !slots.Empty();
}

bool SlotStates::OnPacket(LinkId link, const Packet& packet, Instant now) {
  if (packet.kind == Packet::Kind::kBatch) return importer_.OnBatch(link, packet);
  if (packet.kind == Packet::Kind::kPull) return exporter_.OnPull(link, packet, now);
  exporter_.OnReceipt(link, packet.number);
  return true;
}

bool SlotStates::TakeNews() {
  const bool imported = importer_.TakeNews();
  return std::exchange(news_, false) || imported;
}

bool SlotStates::Advance(const ClusterView& view, Instant now) {
  if (calls_.stateful() == nullptr && !exporter_.awaits_receipts()) return false;
  importer_.Advance(view, now);
  exporter_.Advance(now);
  if (now - std::max(offered_at_, exporter_.last_pull()) >= patience_ && !claimed_.Empty()) {
    const SlotSet unwanted = Common(std::exchange(claimed_, {}), Offered());
    custody_.Forget(unwanted);
    tidy_ = false;
    if (!unwanted.Empty()) {
      calls_.Say(absl::DataLossError(absl::StrCat(
          "the state of ", unwanted.Count(), " of the slots is dropped, because their next ",
          "owner has not fetched it within GrantHandlers::release_timeout")));
    }
  }
  if (exporter_.TakeNews() || !std::exchange(tidy_, true)) DropLeftovers();
  return news_ = TakeNews();
}

void SlotStates::DropLeftovers() {
  SlotSet leftovers = occupied_;
  leftovers.Remove(custody_.Where(IsHere));
  leftovers.Remove(importer_.InFlight());
  if (leftovers.Empty()) return;
  occupied_.Remove(leftovers);
  calls_.Add("Drop", [worker = calls_.stateful(), leftovers] { worker->Drop(leftovers); });
}

SlotSet SlotStates::Offered() const { return custody_.Where(IsOffered); }

void SlotStates::TellWhatIsLeft() const {
  const int left = Common(occupied_, custody_.Where(IsHere)).Count();
  if (left == 0) return;
  calls_.Say(absl::DataLossError(absl::StrCat("this member ends with the state of ", left,
                                              " of the slots, which no other has fetched")));
}

bool SlotStates::Lingers(Instant now) const {
  if (now - std::max(offered_at_, exporter_.last_pull()) >= patience_) return false;
  return exporter_.awaits_receipts() ||
         std::ranges::any_of(custody_.entries(),
                             [](const auto& one) { return IsOffered(one.first); });
}

}  // namespace clusterkit
