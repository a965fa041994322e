#include "bare_node/exports.h"

#include <tuple>
#include <utility>

#include "absl/container/btree_map.h"
#include "bare_node/own_shard.h"
#include "membership/outbox.h"
#include "slots/slot_sets.h"

namespace clusterkit::metadata {

Exports::Exports(const BareParts& parts, const MetadataStore& metadata)
    : Part(parts), shard_(parts.shard), outbox_(parts.outbox), metadata_(metadata) {}

bool Exports::FollowSave() {
  if (!saving_ || !outbox_.saves().IsDurable(saving_->first)) return false;
  durable_.Add(saving_->second);
  saving_.reset();
  return true;
}

void Exports::Advance() {
  const std::tuple now(shard_.slot_marks.version(), metadata_.applied().stamp,
                       shard_.data_guard.active());
  const bool saved = FollowSave();
  if (std::exchange(compared_, now) == now && !saved) return;
  const ShardDescriptor* shard = metadata_.own_shard();
  const bool leads = shard != nullptr && metadata_.admitted() && IsPrimary();
  if (asked_ && (!leads || asked_->term != shard->term || asked_->rests_on != shard->exports_at))
    asked_.reset();
  request_.reset();
  // A primary without its data neither gives slots away, nor ends the moves of its successor.
  if (leads && !shard_.data_guard.active()) Compare(*shard);

  exporting_ = asked_ ? asked_->slots : SlotSet();
  if (shard != nullptr) {
    for (const Export& entry : shard->exports) exporting_.Add(entry.slots);
  }
  SlotSet unmarked = Common(exporting_, table_.OwnSlots());
  for (const auto& [slot, mark] : shard_.slot_marks.open()->marks()) unmarked.Remove(slot);
  if (!std::exchange(calls_off_, !unmarked.Empty()) && calls_off_) shard_.serving.Revoke();
}

void Exports::Compare(const ShardDescriptor& descriptor) {
  absl::btree_map<ShardId, SlotSet> by_target;
  SlotSet marked;
  for (const OpenSlots::Group& group : shard_.slot_marks.open()->Groups()) {
    const KnownNode* target = table_.Find(group.mark.peer);
    if (group.mark.direction != SlotMigration::kExporting || target == nullptr) continue;
    if (by_target.size() < kMaxExports)
      by_target[target->shard].Add(Common(group.slots, descriptor.slots));
    marked.Add(group.slots);
  }
  for (const Export& entry : descriptor.exports) durable_.Add(entry.slots);
  durable_ = Common(durable_, marked);
  if (saving_) saving_->second = Common(saving_->second, marked);
  if (!saving_ && durable_ != marked) {
    outbox_.SaveFirst();
    saving_ = {outbox_.saves().next(), marked};
  }
  ExportRequest request{descriptor.term, descriptor.exports_at, {}};
  for (const auto& [shard, slots] : by_target) {
    if (slots.Intersects(durable_)) request.exports.push_back({shard, Common(slots, durable_)});
  }
  // Only a commit makes an earlier request void, even one that changes nothing.
  if (request.exports == descriptor.exports && !asked_) return;
  if (!asked_) asked_ = Asked{descriptor.term, descriptor.exports_at, {}};
  for (const Export& entry : request.exports) asked_->slots.Add(entry.slots);
  request_ = std::move(request);
}

}  // namespace clusterkit::metadata
