#include "rocksdb/database.h"

#include <rocksdb/comparator.h>
#include <rocksdb/listener.h>
#include <rocksdb/utilities/table_properties_collectors.h>
#include <rocksdb/version.h>
#include <rocksdb/write_batch.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace clusterkit::rocks {
namespace {

namespace fs = std::filesystem;

constexpr int kLayoutVersion = 1;
constexpr char kVersionKey[] = "\xff\xfd", kLogKeys[] = "\xff\xfe", kBookmarkKey[] = "\xff\xff";
constexpr char kDamageNote[] = "/DAMAGED";
constexpr int kMostDamagedFolders = 3;
// Slots with more keys get a range tombstone. Each of these makes all later reads dearer, until it
// is compacted.
constexpr size_t kMostPointDeletes = 10000;

std::string LogKey(uint64_t number) {
  std::string key = kLogKeys;
  for (int shift = 56; shift >= 0; shift -= 8) key.push_back(static_cast<char>(number >> shift));
  return key;
}

::rocksdb::Options UsualOptions() {
  ::rocksdb::Options options;
  options.create_if_missing = true;
  // The default stops at damage in the middle of the log, and opens without the later writes.
  options.wal_recovery_mode = ::rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  options.track_and_verify_wals_in_manifest = true;
  // A restart replays the memtables, so small ones keep it short.
  options.write_buffer_size = size_t{16} << 20;
  options.max_write_buffer_number = 4;
  options.keep_log_file_num = 10;
  // A seek for each slot near a large value would decompress that value again.
  options.enable_blob_files = true;
  options.min_blob_size = 16 << 10;
  options.blob_compression_type = options.compression;
  options.enable_blob_garbage_collection = true;
  constexpr size_t kWindow = 4096, kDeletions = 2048;
  options.table_properties_collector_factories.push_back(
      ::rocksdb::NewCompactOnDeletionCollectorFactory(kWindow, kDeletions));
  return options;
}

absl::Status ToStatus(const ::rocksdb::Status& status, const std::string& path) {
  if (status.ok()) return absl::OkStatus();
  const std::string text = absl::StrCat("RocksDB in ", path, ": ", status.ToString());
  if (status.IsCorruption()) return absl::DataLossError(text);
  if (status.IsNoSpace()) return absl::ResourceExhaustedError(text);
  if (status.IsInvalidArgument()) return absl::InvalidArgumentError(text);
  return absl::UnavailableError(text);
}

// Returns the folder that holds the damaged database now. A folder that cannot be renamed, such as
// the root of a volume, gets that folder inside of it.
absl::StatusOr<std::string> SetAside(std::string path) {
  while (path.size() > 1 && path.back() == '/') path.pop_back();
  std::error_code error;
  for (int number = 1; number <= kMostDamagedFolders; ++number) {
    const std::string beside = absl::StrCat(path, ".damaged-", number);
    const std::string inside = absl::StrCat(path, "/damaged-", number);
    if (fs::exists(beside, error) || fs::exists(inside, error)) continue;
    if (!fs::is_symlink(path, error)) {
      fs::rename(path, beside, error);
      if (!error) return beside;
    }
    std::vector<fs::path> files;
    for (fs::directory_iterator file(path, error), end; !error && file != end;
         file.increment(error)) {
      if (file->is_regular_file(error)) files.push_back(file->path());
    }
    if (!error) fs::create_directory(inside, error);
    for (const fs::path& file : files) {
      if (!error) fs::rename(file, fs::path(inside) / file.filename(), error);
    }
    if (!error) return inside;
    return absl::DataLossError(absl::StrCat("it cannot be set aside: ", error.message()));
  }
  return absl::DataLossError(absl::StrCat(kMostDamagedFolders, " damaged databases are in ", path,
                                          ".damaged-* already: check the disk, and delete them"));
}

}  // namespace

::rocksdb::Status OpenDb(const ::rocksdb::Options& options, const std::string& path,
                         std::unique_ptr<::rocksdb::DB>& db) {
#if ROCKSDB_MAJOR >= 10
  return ::rocksdb::DB::Open(options, path, &db);
#else
  ::rocksdb::DB* opened = nullptr;
  ::rocksdb::Status status = ::rocksdb::DB::Open(options, path, &opened);
  db.reset(opened);
  return status;
#endif
}

// Called on the threads of RocksDB.
class Database::StallWatch : public ::rocksdb::EventListener {
 public:
  bool Throttled() const {
    constexpr std::chrono::seconds kLately(1);
    return stalled_ && Clock::now() - Clock::time_point(Clock::duration(written_at_)) < kLately;
  }

  void OnStallConditionsChanged(const ::rocksdb::WriteStallInfo& info) override {
    stalled_ = info.condition.cur != ::rocksdb::WriteStallCondition::kNormal;
  }
  bool ShouldBeNotifiedOnFileIO() override { return true; }
  void OnFileWriteFinish(const ::rocksdb::FileOperationInfo& info) override {
    const bool background = absl::EndsWith(info.path, ".sst") || absl::EndsWith(info.path, ".blob");
    if (background) written_at_ = Clock::now().time_since_epoch().count();
  }

 private:
  using Clock = std::chrono::steady_clock;
  std::atomic<bool> stalled_ = false;
  std::atomic<Clock::rep> written_at_ = 0;
};

Database::Database(const RocksOptions& options, std::shared_ptr<StallWatch> stalls,
                   std::unique_ptr<::rocksdb::DB> db)
    : path_(options.path), sync_(options.sync), stalls_(std::move(stalls)), db_(std::move(db)) {}

absl::StatusOr<std::shared_ptr<Database>> Database::Open(const RocksOptions& options) {
  absl::StatusOr<std::shared_ptr<Database>> opened = OpenOnce(options);
  if (!absl::IsDataLoss(opened.status())) return opened;
  const absl::string_view damage = opened.status().message();
  const absl::StatusOr<std::string> aside = SetAside(options.path);
  if (!aside.ok()) return absl::DataLossError(absl::StrCat(damage, "; ", aside.status().message()));
  if (options.on_notice) {
    options.on_notice(absl::DataLossError(absl::StrCat(
        damage, "; the damaged database is in ", *aside, " now, and this node gets its data from ",
        "the other copies. Delete that folder when the node has caught up")));
  }
  return OpenOnce(options);
}

absl::StatusOr<std::shared_ptr<Database>> Database::OpenOnce(const RocksOptions& options) {
  ::rocksdb::Options rocks = UsualOptions();
  if (options.configure) options.configure(rocks);
  if (rocks.comparator != ::rocksdb::BytewiseComparator() || rocks.prefix_extractor != nullptr) {
    return absl::InvalidArgumentError(
        "RocksOptions::configure must keep the bytewise comparator, and set no prefix extractor");
  }
  auto stalls = std::make_shared<StallWatch>();
  rocks.listeners.push_back(stalls);
  std::unique_ptr<::rocksdb::DB> db;
  const ::rocksdb::Status opened = OpenDb(rocks, options.path, db);
  // RocksDB takes its lock first, so a folder that another process uses is never found damaged.
  // Otherwise a file that it misses, or does not expect, is damage too.
  const std::string text = opened.ToString();
  std::error_code ignored;
  const bool file_lost = opened.IsPathNotFound() && fs::exists(options.path + "/CURRENT", ignored);
  const bool current_lost = absl::StrContains(text, "contains existing log file");
  if (file_lost || current_lost) return ToStatus(::rocksdb::Status::Corruption(text), options.path);
  CLUSTERKIT_RETURN_IF_ERROR(ToStatus(opened, options.path));
  if (std::ifstream note(options.path + kDamageNote); note) {
    std::string cause;
    std::getline(note, cause);
    return absl::DataLossError(absl::StrCat("an earlier process has found damage: ", cause));
  }
  std::shared_ptr<Database> database(new Database(options, std::move(stalls), std::move(db)));
  CLUSTERKIT_RETURN_IF_ERROR(database->Load());
  return database;
}

absl::Status Database::Load() {
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::optional<std::string> version, Get(kVersionKey));
  int number = 0;
  if (version && (!absl::SimpleAtoi(*version, &number) || number > kLayoutVersion)) {
    return absl::FailedPreconditionError(
        absl::StrCat(path_, " has a later layout than version ", kLayoutVersion,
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
        path_, " holds keys that clusterkit has not written: give the store a folder of its own"));
  }
  const std::unique_ptr<Range> logs = Seek(kLogKeys, kBookmarkKey);
  for (; logs->at->Valid(); logs->at->Next()) {
    uint64_t log = 0;
    for (const char byte : logs->at->key().ToString().substr(2)) {
      log = log << 8 | static_cast<uint8_t>(byte);
    }
    logs_[log] = logs->at->value().ToString();
  }
  return Judge(logs->at->status());
}

uint64_t Database::Bytes() const {
  uint64_t tables = 0, memtables = 0;
  db_->GetIntProperty(::rocksdb::DB::Properties::kLiveSstFilesSize, &tables);
  db_->GetIntProperty(::rocksdb::DB::Properties::kCurSizeAllMemTables, &memtables);
  return tables + memtables;
}

std::string Database::Key(uint32_t slot, std::string_view key) {
  std::string whole{static_cast<char>(slot >> 8), static_cast<char>(slot & 0xff)};
  return whole += key;
}

absl::Status Database::Judge(const ::rocksdb::Status& status) const {
  // RocksDB misses a blob file only when it reads one of its values.
  if (!status.IsCorruption() && !status.IsPathNotFound()) return ToStatus(status, path_);
  std::ofstream(path_ + kDamageNote) << status.ToString() << "\n";
  return absl::DataLossError(ToStatus(status, path_).message());
}

bool Database::Throttled() const { return stalls_->Throttled(); }

absl::StatusOr<std::optional<std::string>> Database::Get(const std::string& key) const {
  std::string value;
  const ::rocksdb::Status status = db_->Get({}, key, &value);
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
  range->at.reset(db_->NewIterator(options));
  range->at->Seek(first);
  return range;
}

absl::Status Database::DeleteSlots(uint32_t first, uint32_t end,
                                   ::rocksdb::WriteBatch& batch) const {
  const std::unique_ptr<Range> range = Seek(Key(first), Key(end));
  std::vector<std::string> keys;
  for (; range->at->Valid(); range->at->Next()) {
    if (keys.size() == kMostPointDeletes) return Judge(batch.DeleteRange(Key(first), Key(end)));
    keys.push_back(range->at->key().ToString());
  }
  for (const std::string& key : keys) CLUSTERKIT_RETURN_IF_ERROR(Judge(batch.Delete(key)));
  return Judge(range->at->status());
}

absl::Status Database::Write(const Changes& changes) {
  ::rocksdb::WriteBatch batch;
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
  for (const auto& [slot, slot_changes] : changes.slots) {
    for (const auto& [key, value] : slot_changes->keys) {
      const std::string whole = Key(slot.value, key);
      CLUSTERKIT_RETURN_IF_ERROR(Judge(value ? batch.Put(whole, *value) : batch.Delete(whole)));
    }
  }
  // Each log is written once, so a flush drops it together with its tombstone.
  for (const uint64_t log : changes.trimmed_logs) {
    CLUSTERKIT_RETURN_IF_ERROR(Judge(batch.SingleDelete(LogKey(log))));
  }
  if (!changes.log.empty()) {
    CLUSTERKIT_RETURN_IF_ERROR(Judge(batch.Put(LogKey(changes.log_number), changes.log)));
  }
  if (!std::exchange(has_version_, true)) {
    CLUSTERKIT_RETURN_IF_ERROR(Judge(batch.Put(kVersionKey, absl::StrCat(kLayoutVersion))));
  }
  CLUSTERKIT_RETURN_IF_ERROR(Judge(batch.Put(kBookmarkKey, changes.bookmark)));
  ::rocksdb::WriteOptions options;
  options.sync = sync_;
  return Judge(db_->Write(options, &batch));
}

}  // namespace clusterkit::rocks
