#include "rocksdb/slot_cursor.h"

#include <utility>

namespace clusterkit::rocks {

SlotCursor::SlotCursor(std::shared_ptr<const Database> database, SlotId slot, std::string_view from,
                       SlotChanges pending)
    : database_(std::move(database)),
      pending_(std::move(pending)),
      pending_at_(pending_.keys.lower_bound(from)) {
  if (!pending_.cleared) {
    stored_ = database_->Seek(Database::Key(slot.value, from), Database::Key(slot.value + 1U));
  }
  SkipDeleted();
}

absl::Status SlotCursor::status() const {
  if (stored_ == nullptr || stored_->at->Valid()) return absl::OkStatus();
  return database_->Judge(stored_->at->status());
}

std::string_view SlotCursor::StoredKey() const {
  return stored_->at->key().ToStringView().substr(2);
}

bool SlotCursor::AtPending() const {
  return HasPending() && (!HasStored() || pending_at_->first <= StoredKey());
}

std::string_view SlotCursor::key() const { return AtPending() ? pending_at_->first : StoredKey(); }

std::string_view SlotCursor::value() const {
  return AtPending() ? *pending_at_->second : stored_->at->value().ToStringView();
}

void SlotCursor::Advance() {
  if (!AtPending()) return stored_->at->Next();
  if (HasStored() && StoredKey() == pending_at_->first) stored_->at->Next();
  ++pending_at_;
}

void SlotCursor::SkipDeleted() {
  while (AtPending() && !pending_at_->second) Advance();
}

void SlotCursor::Next() {
  Advance();
  SkipDeleted();
}

}  // namespace clusterkit::rocks
