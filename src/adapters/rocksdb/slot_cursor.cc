#include "adapters/rocksdb/slot_cursor.h"

#include <utility>

namespace clusterkit::rocks {

SlotCursor::SlotCursor(std::shared_ptr<const Database> database, SlotId slot, std::string_view from,
                       const PendingChanges& pending)
    : database_(std::move(database)) {
  bool cleared = false;
  for (size_t age = 0; age < pending.size() && !cleared; ++age) {
    if (pending[age] == nullptr) continue;
    const Layer& layer = layers_[age].emplace(pending[age], slot, from);
    cleared = layer.cleared();
    if (!layer.Valid()) layers_[age].reset();  // An open cursor keeps all those keys in memory.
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
  return newest_ != nullptr ? newest_->key() : StoredKey();
}

std::string_view SlotCursor::value() const {
  return newest_ != nullptr ? *newest_->value() : stored_->at->value().ToStringView();
}

void SlotCursor::Settle() {
  while (true) {
    newest_ = nullptr;
    for (const std::optional<Layer>& layer : layers_) {
      if (layer && layer->Valid() && (newest_ == nullptr || layer->key() < key()))
        newest_ = &*layer;
    }
    if (newest_ != nullptr && HasStored() && StoredKey() < key()) newest_ = nullptr;
    if (newest_ == nullptr || newest_->value()) return;
    Advance();
  }
}

void SlotCursor::Advance() {
  if (newest_ == nullptr) return stored_->at->Next();
  const std::string_view present = key();
  if (HasStored() && StoredKey() == present) stored_->at->Next();
  for (std::optional<Layer>& layer : layers_) {
    if (layer && layer->Valid() && layer->key() == present) layer->Next();
  }
}

void SlotCursor::Next() {
  Advance();
  Settle();
}

}  // namespace clusterkit::rocks
