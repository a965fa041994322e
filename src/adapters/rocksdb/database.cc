#include "adapters/rocksdb/database.h"

#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "adapters/rocksdb/crc32c.h"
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
// Version 2 is taken: see IntentLog::Mark.
constexpr int kLayoutVersion = 1;

}  // namespace

Database::Database(std::shared_ptr<Folder> folder, Folder::FamilyPtr family)
    : folder_(std::move(folder)), family_(std::move(family)) {}

absl::StatusOr<std::shared_ptr<Database>> Database::Open(std::shared_ptr<Folder> folder,
                                                         const std::string& name) {
  CLUSTERKIT_ASSIGN_OR_RETURN(Folder::FamilyPtr family, folder->Family(name));
  // An earlier store of this process may have written to the family.
  CLUSTERKIT_RETURN_IF_ERROR(folder->writer().Drain());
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
  bookmark_sum_ = Crc32c(bookmark_);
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
  const std::unique_ptr<Range> logs =
      Seek(NumberKey(LogPrefix(kind), 0), NumberKey(LogPrefix(kind), UINT64_MAX));
  for (; logs->at->Valid(); logs->at->Next()) {
    logs_[kind][NumberIn(logs->at->key().ToStringView())] = logs->at->value().ToString();
  }
  return Judge(logs->at->status());
}

BatchedLog::Found Database::TakeLogs(LogKind kind) {
  BatchedLog::Found found{std::move(logs_[kind])};
  if (kind != kRecordLog || folder_->wal_entries() == nullptr) return found;
  found.keys_end = found.batches.empty() ? 0 : found.batches.rbegin()->first + 1;
  found.batches.merge(folder_->wal_entries()->Take(family_->GetID()));
  return found;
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

Database::Range::Range(::rocksdb::DB& db, ::rocksdb::ColumnFamilyHandle* family,
                       std::string_view first, std::string limit)
    : end(std::move(limit)), bound(end) {
  ::rocksdb::ReadOptions options;
  options.iterate_upper_bound = &bound;
  at.reset(db.NewIterator(options, family));
  at->Seek(first);
}

std::unique_ptr<Database::Range> Database::Seek(const std::string& first, std::string end) const {
  return std::make_unique<Range>(folder_->db(), family_.get(), first, std::move(end));
}

void Database::BeginChanges(std::string_view bookmark, std::string& out) {
  const uint64_t before = std::exchange(bookmark_sum_, Crc32c(bookmark));
  StoredChange{StoredChange::Kind::kBegin, NumberKey("", before << 32 | family_id_), bookmark}
      .AppendTo(out);
  if (!std::exchange(has_version_, true))
    StoredChange{StoredChange::Kind::kPut, kVersionKey, absl::StrCat(kLayoutVersion)}.AppendTo(out);
}

}  // namespace clusterkit::rocks
