#include "group/custody.h"

#include <algorithm>
#include <utility>

#include "slots/slot_sets.h"

namespace clusterkit {

void Custody::Follow(const metadata::ShardDescriptor* shard, const SlotSet& held) {
  const uint64_t tenure = shard != nullptr ? shard->tenure : 0;
  if (std::exchange(tenure_, tenure) != tenure)
    Change(held, [tenure](Entry& entry) { entry.tenure = tenure; });
  if (shard == nullptr) return;
  // Arrivals may be missing, because the version has passed through a node of release 0.4.
  if (tenure == 0) {
    SlotSet others = All();
    others.Remove(held);
    Forget(others);
  }
  for (const auto& [from, slots, at] : shard->arrivals) {
    if (at <= seen_) continue;
    const auto is_meant = [&](const Entry& entry) {
      if (from.owner != shard->primary) return false;
      if (entry.released) return entry.here && from.token != 0 && entry.from.token == from.token;
      return from.tenure != 0 && entry.tenure == from.tenure;
    };
    const SlotSet returned = Common(slots, Where(is_meant));
    Change(returned, [tenure](Entry& entry) { entry = {entry.from, entry.here, false, tenure}; });
    SlotSet others = slots;
    others.Remove(returned);
    Set(others, {from.owner, from.token, from.exports}, /*here=*/false);
  }
  seen_ = std::max(seen_, shard->config_epoch);
}

void Custody::ForgetOutdated(const SlotSet& slots) {
  const auto is_outdated = [this](const Entry& entry) {
    return tenure_ == 0 || entry.tenure != tenure_;
  };
  Forget(Common(slots, Where(is_outdated)));
}

void Custody::Reclaim(const SlotSet& slots) {
  ForgetOutdated(slots);
  Change(slots, [](Entry& entry) { entry.released = false; });
}

void Custody::Release(const SlotSet& slots) {
  ForgetOutdated(slots);
  SlotSet unknown = slots;
  unknown.Remove(All());
  Set(unknown, {}, /*here=*/false);
  Change(slots, [](Entry& entry) { entry.released = true; });
}

std::vector<metadata::Succession> Custody::Successions(const NodeId& self,
                                                       const SlotSet& slots) const {
  std::vector<metadata::Succession> all;
  for (const auto& [entry, covered] : entries_) {
    if (!entry.released || entry.tenure != tenure_ || !covered.Intersects(slots) ||
        all.size() == metadata::kMaxSuccessions)
      continue;
    all.push_back({entry.from, Common(covered, slots)});
    if (entry.here && entry.from.token != 0) all.back().from.owner = self;
  }
  return all;
}

void Custody::Set(const SlotSet& slots, const metadata::Origin& from, bool here) {
  if (slots.Empty()) return;
  Forget(slots);
  entries_[{from, here, /*released=*/false, tenure_}].Add(slots);
}

void Custody::Change(const SlotSet& slots, absl::FunctionRef<void(Entry&)> change) {
  std::vector<std::pair<Entry, SlotSet>> changed;
  for (const auto& [entry, covered] : entries_) {
    Entry next = entry;
    change(next);
    if (next != entry && covered.Intersects(slots))
      changed.emplace_back(next, Common(covered, slots));
  }
  for (const auto& [entry, moved] : changed) {
    Forget(moved);
    entries_[entry].Add(moved);
  }
}

void Custody::Lose(const SlotSet& slots) {
  Change(slots,
         [](Entry& entry) { entry = {{entry.from.owner}, false, entry.released, entry.tenure}; });
}

void Custody::Forget(const SlotSet& slots) {
  if (slots.Empty()) return;
  for (auto& [entry, covered] : entries_) covered.Remove(slots);
  std::erase_if(entries_, [](const auto& one) { return one.second.Empty(); });
}

SlotSet Custody::Where(absl::FunctionRef<bool(const Entry&)> holds) const {
  SlotSet slots;
  for (const auto& [entry, covered] : entries_) {
    if (holds(entry)) slots.Add(covered);
  }
  return slots;
}

}  // namespace clusterkit
