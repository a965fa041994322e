#include "core/record/exports.h"

#include <tuple>
#include <utility>

#include "absl/container/btree_map.h"
#include "core/outbox.h"
#include "core/own_shard.h"
#include "model/slot_sets.h"

namespace clusterkit::record {

Exports::Exports(const Platform& platform, const MetadataStore& metadata)
    : Part(platform), shard_(platform.shard), outbox_(platform.outbox), metadata_(metadata) {}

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
  const Row* row = metadata_.own_row();
  const bool leads = row != nullptr && metadata_.admitted() && IsPrimary();
  if (asked_ && (!leads || asked_->term != row->term || asked_->rests_on != row->exports_at))
    asked_.reset();
  request_.reset();
  // A primary without its data neither gives slots away, nor ends the moves of its successor.
  if (leads && !shard_.data_guard.active()) Compare(*row);

  exporting_ = asked_ ? asked_->slots : SlotSet();
  if (row != nullptr) {
    for (const Export& entry : row->exports) exporting_.Add(entry.slots);
  }
  SlotSet unmarked = Common(exporting_, table_.OwnSlots());
  for (const auto& [slot, mark] : shard_.slot_marks.open()->marks()) unmarked.Remove(slot);
  if (!std::exchange(calls_off_, !unmarked.Empty()) && calls_off_) shard_.serving.Revoke();
}

void Exports::Compare(const Row& row) {
  absl::btree_map<ShardId, SlotSet> by_target;
  SlotSet marked;
  for (const OpenSlots::Group& group : shard_.slot_marks.open()->Groups()) {
    const KnownNode* target = table_.Find(group.mark.peer);
    if (group.mark.direction != SlotMigration::kExporting || target == nullptr) continue;
    if (by_target.size() < kMaxExports)
      by_target[target->shard].Add(Common(group.slots, row.slots));
    marked.Add(group.slots);
  }
  for (const Export& entry : row.exports) durable_.Add(entry.slots);
  durable_ = Common(durable_, marked);
  if (saving_) saving_->second = Common(saving_->second, marked);
  if (!saving_ && durable_ != marked) {
    outbox_.SaveFirst();
    saving_ = {outbox_.saves().next(), marked};
  }
  ExportRequest request{row.term, row.exports_at, {}};
  for (const auto& [shard, slots] : by_target) {
    if (slots.Intersects(durable_)) request.exports.push_back({shard, Common(slots, durable_)});
  }
  // Only a commit makes an earlier request void, even one that changes nothing.
  if (request.exports == row.exports && !asked_) return;
  if (!asked_) asked_ = Asked{row.term, row.exports_at, {}};
  for (const Export& entry : request.exports) asked_->slots.Add(entry.slots);
  request_ = std::move(request);
}

}  // namespace clusterkit::record
