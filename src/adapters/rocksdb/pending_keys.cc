#include "adapters/rocksdb/pending_keys.h"

#include <algorithm>
#include <utility>

#include "adapters/rocksdb/changes.h"
#include "adapters/rocksdb/database.h"

namespace clusterkit::rocks {

PendingKeys::Cursor::Cursor(std::shared_ptr<PendingKeys> keys, SlotId slot, std::string_view from)
    : keys_(std::move(keys)),
      slot_(slot),
      sequence_(keys_->sequence_),
      cleared_at_(keys_->ClearedAt(slot)) {
  Seek(from);
  keys_->cursors_.push_back(sequence_);
}

PendingKeys::Cursor::~Cursor() {
  keys_->cursors_.erase(std::ranges::lower_bound(keys_->cursors_, sequence_));
}

// A change of the index ends its iterators, so each step seeks anew.
void PendingKeys::Cursor::Seek(std::string_view from) {
  const Entry* const passed = std::exchange(entry_, nullptr);
  const auto& index = keys_->index_;
  for (auto at = index.lower_bound(Name{slot_, from}); at != index.end() && at->slot == slot_;
       ++at) {
    const Entry& entry = *at->entry;
    const Version* seen = &entry.newest;
    for (size_t left = entry.older.size(); seen->sequence > sequence_ && left > 0; --left)
      seen = &entry.older[left - 1];
    if (&entry == passed || seen->sequence > sequence_ || seen->sequence < cleared_at_) continue;
    entry_ = &entry;
    value_ = seen->value;
    return;
  }
}

uint64_t PendingKeys::ClearedAt(SlotId slot) const {
  const auto found = cleared_at_.find(slot);
  return found == cleared_at_.end() ? 0 : found->second;
}

const PendingKeys::Value* PendingKeys::Find(SlotId slot, std::string_view key) const {
  static const Value* const kDeleted = new Value();
  const uint64_t cleared_at = ClearedAt(slot);
  const auto found = index_.find(Name{slot, key});
  if (found != index_.end() && found->entry->newest.sequence > cleared_at)
    return &found->entry->newest.value;
  return cleared_at != 0 ? kDeleted : nullptr;
}

// The newest value is about to be replaced.
void PendingKeys::KeepForCursors(Entry& entry) const {
  const auto is_seen = [this](const Version& version, uint64_t replaced_at) {
    const auto cursor = std::ranges::lower_bound(cursors_, version.sequence);
    return version.sequence != 0 && cursor != cursors_.end() && *cursor < replaced_at;
  };
  while (!entry.older.empty() && !is_seen(entry.older.back(), entry.newest.sequence))
    entry.older.pop_back();
  if (is_seen(entry.newest, UINT64_MAX)) entry.older.push_back(entry.newest);
}

PendingKeys::Former PendingKeys::Set(SlotId slot, std::string_view key, Value value) {
  auto at = index_.lower_bound(Name{slot, key});
  if (at == index_.end() || at->slot != slot || at->entry->key() != key) {
    entries_.push_back({Database::Key(slot.value, key)});
    at = index_.insert(at, {slot, &entries_.back()});
  }
  Entry& entry = *at->entry;
  KeepForCursors(entry);
  if (entry.newest.sequence <= synced_) unsynced_.push_back(*at);
  return {&entry, std::exchange(entry.newest, {++sequence_, std::move(value)})};
}

void PendingKeys::Undo(Former former) {
  const uint64_t sequence = former.version.sequence;
  std::erase_if(former.entry->older,
                [&](const Version& kept) { return kept.sequence >= sequence; });
  former.entry->newest = std::move(former.version);
  if (sequence > synced_) return;
  if (sequence == 0) {
    index_.erase(unsynced_.back());
    entries_.pop_back();
  }
  unsynced_.pop_back();
}

void PendingKeys::Clear(SlotId slot) {
  if (std::exchange(cleared_at_[slot], ++sequence_) <= synced_) unsynced_clears_.push_back(slot);
}

size_t PendingKeys::UnsyncedBytes() const {
  size_t bytes = 0;
  for (const auto& [slot, entry] : unsynced_) {
    const Value& value = entry->newest.value;
    bytes += StoredChange::kHeadBytes + entry->stored_key.size() + (value ? value->size() : 0);
  }
  return bytes;
}

void PendingKeys::TakeChanges(std::string& out) {
  using Kind = StoredChange::Kind;
  for (const SlotId slot : unsynced_clears_)
    StoredChange{Kind::kClear, Database::Key(slot.value)}.AppendTo(out);
  for (const auto& [slot, entry] : unsynced_) {
    if (entry->newest.sequence < ClearedAt(slot)) continue;
    if (const Value& value = entry->newest.value) {
      StoredChange{Kind::kPut, entry->stored_key, *value}.AppendTo(out);
    } else {
      StoredChange{Kind::kDelete, entry->stored_key}.AppendTo(out);
    }
  }
  unsynced_clears_.clear();
  unsynced_.clear();
  synced_ = sequence_;
}

}  // namespace clusterkit::rocks
