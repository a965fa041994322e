#include "sim/checkers/safe_writes_kept.h"

#include <algorithm>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "slots/slot_sets.h"

namespace clusterkit::sim {
namespace {

uint64_t Missing(const Segment& writes, const Lineage& data) {
  const auto same = std::ranges::find(data, writes.id, &Segment::id);
  if (same == data.end()) return writes.end - writes.start;
  return writes.end - std::clamp(same->end, writes.start, writes.end);
}

}  // namespace

void SafeWritesKept::OnAcknowledged(const Primary& primary) {
  Saw();
  Compare(primary, /*at_rest=*/false);
  Add(primary);
}

void SafeWritesKept::AtRest(const Primary& primary) { Compare(primary, /*at_rest=*/true); }

void SafeWritesKept::OnMigrated(const Primary& source, const ShardId& target) {
  for (Batch& batch : batches_) {
    if (!batch.slots.Intersects(source.slots)) continue;
    SlotSet sent = Common(batch.slots, source.slots);
    sent.Remove(SlotsLacking(batch, source));
    batch.migrated[target].Add(sent);
    batch.closed = true;
  }
}

void SafeWritesKept::OnOverruled(const ShardId& shard) {
  for (Batch& batch : batches_) {
    batch.overruled = batch.overruled || batch.shard == shard;
    batch.before_taint = batch.closed = true;
  }
}

void SafeWritesKept::OnRestored(const LostPromise& promise) {
  for (Batch& batch : batches_) {
    if (!batch.slots.Intersects(promise.slots)) continue;
    batch.restored.Add(promise.slots);
    batch.closed = true;
  }
  lost_promises_.push_back(promise);
}

void SafeWritesKept::OnReassigned(const SlotSet& slots, const std::string& excuse) {
  reassigned_[excuse].Add(slots);
}

SlotSet SafeWritesKept::SlotsLacking(const Batch& batch, const Primary& primary) {
  if (Missing(batch.writes, primary.data) == 0) return {};
  SlotSet lacking = Common(batch.slots, primary.slots);
  const auto received = batch.migrated.find(primary.shard);
  if (received != batch.migrated.end()) lacking.Remove(received->second);
  return lacking;
}

SlotSet SafeWritesKept::Unexcused(const Batch& batch, const Primary& primary, SlotSet lacking) {
  const auto excuse = [&](const std::string& name, const SlotSet& slots) {
    if (!lacking.Intersects(slots)) return;
    lacking.Remove(slots);
    Suppressed(name);
  };
  const bool same_shard = primary.shard == batch.shard;
  const bool successor = same_shard && primary.set.term > batch.term;
  if (batch.overruled && (same_shard || primary.set.tainted)) excuse("overrule", batch.slots);
  if (successor && batch.before_taint && primary.set.tainted) excuse("taint", batch.slots);
  excuse("restore", batch.restored);
  if (!same_shard || primary.set.term < batch.term) {
    for (const auto& [name, slots] : reassigned_) {
      if (name != "taint" || primary.set.tainted) excuse(name, slots);
    }
  }
  return lacking;
}

void SafeWritesKept::Compare(const Primary& primary, bool at_rest) {
  uint64_t lost = 0;
  SlotSet lost_in;
  NodeId by;
  bool replaced = false;  // The primary's shard had a later term before this batch.
  for (Batch& batch : batches_) {
    const bool same_shard = batch.shard == primary.shard;
    // A primary that was replaced may not know that yet. Its successor has to have what it
    // acknowledges, not the other way round. The same holds for a later owner of the slots.
    const bool of_successor = !at_rest && same_shard && primary.set.term < batch.term;
    replaced = replaced || (of_successor && primary.set.term < batch.acknowledged_in);
    if (of_successor || (replaced && !same_shard) || !batch.slots.Intersects(primary.slots))
      continue;
    const uint64_t missing = Missing(batch.writes, primary.data);
    if (missing == 0 && !at_rest && same_shard && primary.set.term > batch.term) {
      // The writes have survived, and the in-sync copies of this term have them. What excused their
      // loss so far does not excuse it in the next failover.
      batch.term = primary.set.term;
      batch.version = primary.set.version;
      batch.before_taint = !primary.set.tainted;
      batch.overruled = false;
      batch.restored = RestsOnLostPromises(primary);
      batch.closed = true;
    }
    if (missing == 0) continue;
    const SlotSet lacking = Unexcused(batch, primary, SlotsLacking(batch, primary));
    if (lacking.Empty()) continue;
    batch.slots.Remove(lacking);
    lost += missing;
    lost_in.Add(lacking);
    by = batch.by;
  }
  if (lost == 0 || !reported_.emplace(primary.id, primary.set.term, by).second) return;
  Report(absl::StrCat(Who(primary.id), " serves ", lost_in.Count(), " slots from ",
                      lost_in.Ranges().front().first.value, " on in term ", primary.set.term.value,
                      " without ", lost, " writes that were called safe, the last by ", Who(by)));
}

SlotSet SafeWritesKept::RestsOnLostPromises(const Primary& primary) const {
  SlotSet slots;
  for (const LostPromise& promise : lost_promises_) {
    const bool covered =
        std::tie(primary.set.term, primary.set.version) <= std::tie(promise.term, promise.version);
    if (promise.shard == primary.shard && covered) slots.Add(promise.slots);
  }
  return slots;
}

void SafeWritesKept::Add(const Primary& primary) {
  if (primary.data.empty()) return;
  Segment writes = primary.data.back();
  const auto last = std::find_if(batches_.rbegin(), batches_.rend(),
                                 [&](const Batch& batch) { return batch.writes.id == writes.id; });
  if (last != batches_.rend()) {
    if (!last->closed && last->slots == primary.slots && last->term == primary.set.term &&
        last->version == primary.set.version && last->before_taint != primary.set.tainted) {
      last->writes.end = writes.end;
      return;
    }
    writes.start = std::min(last->writes.end, writes.end);
  }
  batches_.push_back({.writes = writes,
                      .by = primary.id,
                      .acknowledged_in = primary.set.term,
                      .slots = primary.slots,
                      .shard = primary.shard,
                      .term = primary.set.term,
                      .version = primary.set.version,
                      .before_taint = !primary.set.tainted,
                      .restored = RestsOnLostPromises(primary)});
}

}  // namespace clusterkit::sim
