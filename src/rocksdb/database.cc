#include "rocksdb/database.h"

#include <rocksdb/write_batch.h>

#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace clusterkit::rocks {
namespace {

// The keys of a shard, and their values:
//   the slot in two bytes, the high one first, then the program's key   the program's value
//   ff fc, then a number in eight bytes   the answers of writes that may be repeated
//   ff fd                                 kLayoutVersion. Folders of 0.1.0 lack it, and open
//                                         unchanged. A later version is refused.
//   ff fe, then a number in eight bytes   log entries that are not committed, unless WalEntries
//                                         keeps them
//   ff ff                                 the bookmark. A folder with keys and no bookmark is
//                                         another program's, and is refused.
constexpr int kLayoutVersion = 1;
constexpr char kVersionKey[] = "\xff\xfd";
constexpr std::array<const char*, kLogKinds> kLogKeys = {"\xff\xfe", "\xff\xfc"};
// Slots with more keys get a range tombstone. Each of these makes all later reads dearer, until it
// is compacted.
constexpr size_t kMostPointDeletes = 10000;

std::string LogKey(LogKind kind, uint64_t number) {
  std::string key = kLogKeys[kind];
  for (int shift = 56; shift >= 0; shift -= 8) key.push_back(static_cast<char>(number >> shift));
  return key;
}

}  // namespace

Database::Database(std::shared_ptr<Folder> folder, Folder::FamilyPtr family)
    : folder_(std::move(folder)), family_(std::move(family)) {}

absl::StatusOr<std::shared_ptr<Database>> Database::Open(std::shared_ptr<Folder> folder,
                                                         const std::string& name) {
  CLUSTERKIT_ASSIGN_OR_RETURN(Folder::FamilyPtr family, folder->Family(name));
  std::shared_ptr<Database> database(new Database(std::move(folder), std::move(family)));
  CLUSTERKIT_RETURN_IF_ERROR(database->Load());
  return database;
}

absl::Status Database::Load() {
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::optional<std::string> version, Get(kVersionKey));
  int number = 0;
  if (version && (!absl::SimpleAtoi(*version, &number) || number > kLayoutVersion)) {
    return absl::FailedPreconditionError(
        absl::StrCat(folder_->path(), " has a later layout than version ", kLayoutVersion,
                     ": run the newer release that wrote it. Nothing was changed"));
  }
  has_version_ = version.has_value();
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::optional<std::string> bookmark, Get(kBookmarkKey));
  bookmark_ = bookmark.value_or("");
  if (!bookmark) {
    // The service would take the keys for garbage, and delete them.
    const std::unique_ptr<Range> keys = Seek("", kVersionKey);
    if (!keys->at->Valid()) return Judge(keys->at->status());
    return absl::FailedPreconditionError(absl::StrCat(
        folder_->path(),
        " holds keys that clusterkit has not written: give the store a folder of its own"));
  }
  CLUSTERKIT_RETURN_IF_ERROR(LoadLogs(kRecordLog));
  return LoadLogs(kRequestLog);
}

absl::Status Database::LoadLogs(LogKind kind) {
  const std::unique_ptr<Range> logs = Seek(LogKey(kind, 0), LogKey(kind, UINT64_MAX));
  for (; logs->at->Valid(); logs->at->Next()) {
    uint64_t log = 0;
    for (const char byte : logs->at->key().ToString().substr(2)) {
      log = log << 8 | static_cast<uint8_t>(byte);
    }
    logs_[kind][log] = logs->at->value().ToString();
  }
  return Judge(logs->at->status());
}

std::map<uint64_t, std::string> Database::TakeLogs(LogKind kind) {
  std::map<uint64_t, std::string> logs = std::move(logs_[kind]);
  if (kind != kRecordLog || folder_->wal_entries() == nullptr) return logs;
  if (!logs.empty()) records_end_ = logs.rbegin()->first + 1;
  logs.merge(folder_->wal_entries()->Take(family_->GetID()));
  return logs;
}

uint64_t Database::Bytes() const { return BytesOf(folder_->db(), family_.get()); }

std::string Database::Key(uint32_t slot, std::string_view key) {
  std::string whole{static_cast<char>(slot >> 8), static_cast<char>(slot & 0xff)};
  return whole += key;
}

absl::StatusOr<std::optional<std::string>> Database::Get(const std::string& key) const {
  std::string value;
  const ::rocksdb::Status status = folder_->db().Get({}, family_.get(), key, &value);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return Judge(status);
  return value;
}

std::unique_ptr<Database::Range> Database::Seek(const std::string& first, std::string end) const {
  auto range = std::make_unique<Range>();
  range->end = std::move(end);
  range->bound = range->end;
  ::rocksdb::ReadOptions options;
  options.iterate_upper_bound = &range->bound;
  range->at.reset(folder_->db().NewIterator(options, family_.get()));
  range->at->Seek(first);
  return range;
}

absl::Status Database::DeleteSlots(uint32_t first, uint32_t end,
                                   ::rocksdb::WriteBatch& batch) const {
  const std::unique_ptr<Range> range = Seek(Key(first), Key(end));
  std::vector<std::string> keys;
  uint64_t bytes = 0;
  for (; range->at->Valid(); range->at->Next()) {
    if (keys.size() == kMostPointDeletes) {
      const std::string from = Key(first), to = Key(end);
      const ::rocksdb::Range all(from, to);
      uint64_t stored = 0;
      folder_->db().GetApproximateSizes(family_.get(), &all, 1, &stored).PermitUncheckedError();
      folder_->reclaimer().OnDeleted(family_, bytes + stored);
      return Judge(batch.DeleteRange(family_.get(), from, to));
    }
    keys.push_back(range->at->key().ToString());
    bytes += keys.back().size() + range->at->value().size();
  }
  if (bytes > 0) folder_->reclaimer().OnDeleted(family_, bytes);
  for (const std::string& key : keys)
    CLUSTERKIT_RETURN_IF_ERROR(Judge(batch.Delete(family_.get(), key)));
  return Judge(range->at->status());
}

// The sizes of a few values stand for all. An odd step meets keys that come in pairs.
absl::Status Database::NoteDeleted(const std::vector<std::string>& keys) const {
  constexpr size_t kSamples = 4;
  const size_t step = keys.size() / kSamples | 1;
  uint64_t bytes = 0;
  for (size_t i = 0; i < keys.size(); i += step) {
    CLUSTERKIT_ASSIGN_OR_RETURN(const std::optional<std::string> value, Get(keys[i]));
    if (value) bytes += (keys[i].size() + value->size()) * std::min(step, keys.size() - i);
  }
  if (bytes > 0) folder_->reclaimer().OnDeleted(family_, bytes);
  return absl::OkStatus();
}

StateMachine::Wait Database::Write(std::shared_ptr<const Changes> changes) {
  return folder_->Queue([self = shared_from_this(), changes = std::move(changes)](
                            ::rocksdb::WriteBatch& batch) { return self->Fill(*changes, batch); });
}

// Each key of a log is written once, so a flush drops it together with its tombstone.
absl::Status Database::FillLog(LogKind kind, const LogChanges& log, ::rocksdb::WriteBatch& batch) {
  const bool as_keys = kind != kRecordLog || folder_->wal_entries() == nullptr;
  for (const uint64_t number : log.trimmed) {
    if (as_keys || number < records_end_)
      CLUSTERKIT_RETURN_IF_ERROR(Judge(batch.SingleDelete(family_.get(), LogKey(kind, number))));
  }
  if (!as_keys) return Judge(WalEntries::Put(family_->GetID(), log, batch));
  if (log.entries.empty()) return absl::OkStatus();
  return Judge(batch.Put(family_.get(), LogKey(kind, log.number), log.entries));
}

absl::Status Database::Fill(const Changes& changes, ::rocksdb::WriteBatch& batch) {
  SlotSet cleared;
  bool clears = false;
  for (const auto& [slot, slot_changes] : changes.slots) {
    if (slot_changes->cleared) cleared.Add(slot);
    clears = clears || slot_changes->cleared;
  }
  // Neighbours are cleared together.
  for (const SlotRange& run : clears ? cleared.Ranges() : std::vector<SlotRange>()) {
    CLUSTERKIT_RETURN_IF_ERROR(DeleteSlots(run.first.value, run.last.value + 1U, batch));
  }
  std::vector<std::string> deleted;
  for (const auto& [slot, slot_changes] : changes.slots) {
    for (const auto& [key, value] : slot_changes->keys) {
      const std::string whole = Key(slot.value, key);
      if (!value) deleted.push_back(whole);
      CLUSTERKIT_RETURN_IF_ERROR(Judge(value ? batch.Put(family_.get(), whole, *value)
                                             : batch.Delete(family_.get(), whole)));
    }
  }
  CLUSTERKIT_RETURN_IF_ERROR(NoteDeleted(deleted));
  for (const LogKind kind : {kRecordLog, kRequestLog})
    CLUSTERKIT_RETURN_IF_ERROR(FillLog(kind, changes.logs[kind], batch));
  if (!std::exchange(has_version_, true)) {
    CLUSTERKIT_RETURN_IF_ERROR(
        Judge(batch.Put(family_.get(), kVersionKey, absl::StrCat(kLayoutVersion))));
  }
  return Judge(batch.Put(family_.get(), kBookmarkKey, changes.bookmark));
}

}  // namespace clusterkit::rocks
