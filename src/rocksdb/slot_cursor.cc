#include "rocksdb/slot_cursor.h"

#include <utility>

namespace clusterkit::rocks {

SlotCursor::SlotCursor(std::shared_ptr<const Database> database, SlotId slot, std::string_view from,
                       const PendingChanges& pending)
    : database_(std::move(database)) {
  bool cleared = false;
  for (const std::shared_ptr<const SlotChanges>& changes : pending) {
    if (changes == nullptr || cleared) continue;
    layers_.push_back({changes, changes->keys.lower_bound(from)});
    cleared = changes->cleared;
  }
  if (!cleared) {
    stored_ = database_->Seek(Database::Key(slot.value, from), Database::Key(slot.value + 1U));
  }
  Settle();
}

absl::Status SlotCursor::status() const {
  if (stored_ == nullptr || stored_->at->Valid()) return absl::OkStatus();
  return database_->Judge(stored_->at->status());
}

std::string_view SlotCursor::StoredKey() const {
  return stored_->at->key().ToStringView().substr(2);
}

std::string_view SlotCursor::key() const {
  return newest_ != nullptr ? newest_->at->first : StoredKey();
}

std::string_view SlotCursor::value() const {
  return newest_ != nullptr ? *newest_->at->second : stored_->at->value().ToStringView();
}

void SlotCursor::Settle() {
  while (true) {
    newest_ = nullptr;
    for (const Layer& layer : layers_) {
      if (layer.Valid() && (newest_ == nullptr || layer.at->first < key())) newest_ = &layer;
    }
    if (newest_ != nullptr && HasStored() && StoredKey() < key()) newest_ = nullptr;
    if (newest_ == nullptr || newest_->at->second) return;
    Advance();
  }
}

void SlotCursor::Advance() {
  if (newest_ == nullptr) return stored_->at->Next();
  const std::string_view present = key();  // Its layer does not change.
  if (HasStored() && StoredKey() == present) stored_->at->Next();
  for (Layer& layer : layers_) {
    if (layer.Valid() && layer.at->first == present) ++layer.at;
  }
}

void SlotCursor::Next() {
  Advance();
  Settle();
}

}  // namespace clusterkit::rocks
