#include "adapters/rocksdb/folder.h"

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>
#include <rocksdb/version.h>
#include <rocksdb/write_batch.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <mutex>
#include <set>
#include <system_error>
#include <tuple>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "adapters/os/origin.h"
#include "adapters/os/private_files.h"
#include "adapters/os/shortage.h"
#include "adapters/os/standard_files.h"
#include "adapters/rocksdb/damaged_folders.h"
#include "adapters/rocksdb/safe_options.h"
#include "adapters/rocksdb/synced_lengths.h"
#include "adapters/rocksdb/unsynced_writes.h"
#include "base/guarded.h"
#include "base/status_macros.h"

namespace clusterkit::rocks {

// The threads that RocksDB shares among all databases of a process.
//
// DB::Open throws if it gets no thread, and then leaves its files open and locked for good. So an
// empty database in memory starts those threads first. Keep this until the real one is open.
class SharedThreads {
 public:
  // ResourceExhausted: the system has no thread to give. FailedPrecondition: this is a forked
  // child of a process that has called it.
  static absl::StatusOr<SharedThreads> Start();

 private:
  std::unique_ptr<::rocksdb::Env> memory_;
  std::unique_ptr<::rocksdb::DB> db_;
};

namespace {

// Whether a parent of this process has started the threads. The first call comes before their
// start.
bool ThreadsAreParents() {
  static const os::Origin kOrigin;
  return kOrigin.inherited();
}

// At exit RocksDB joins its threads, which hangs a forked child. This handler is
// registered after RocksDB's, so it runs before.
void EndChildrenBeforeRocksDb() {
#ifdef __GLIBC__
  [[maybe_unused]] static const int kOnce = on_exit(
      [](int status, void*) {
        if (!ThreadsAreParents()) return;
        std::fflush(nullptr);
        std::_Exit(status);
      },
      nullptr);
#endif
}

}  // namespace

absl::StatusOr<SharedThreads> SharedThreads::Start() {
  if (ThreadsAreParents()) {
    return absl::FailedPreconditionError(
        "RocksDB cannot restart its threads in a forked child of a process that has opened a "
        "store: fork before the first store is opened, or call exec() in the child");
  }
  SharedThreads threads;
  threads.memory_.reset(::rocksdb::NewMemEnv(::rocksdb::Env::Default()));
  ::rocksdb::Options options;
  options.env = threads.memory_.get();
  options.create_if_missing = true;
  options.max_file_opening_threads = 1;
  // If it fails without an exception, the real database tells why.
  const absl::Status thrown = Guarded([&] {
#if ROCKSDB_MAJOR >= 10
    ::rocksdb::DB::Open(options, "/threads", &threads.db_).PermitUncheckedError();
#else
    ::rocksdb::DB* opened = nullptr;
    ::rocksdb::DB::Open(options, "/threads", &opened).PermitUncheckedError();
    threads.db_.reset(opened);
#endif
    return absl::OkStatus();
  });
  EndChildrenBeforeRocksDb();
  if (thrown.ok()) return threads;
  std::ignore = threads.memory_.release();  // What RocksDB has left behind may still use it.
  return os::NoThread(absl::StrCat("RocksDB has met an ", thrown.message()));
}

namespace {

namespace fs = std::filesystem;

constexpr char kDamageNote[] = "/DAMAGED";

::rocksdb::Options UsualOptions() {
  ::rocksdb::Options options;
  options.create_if_missing = true;
  SetSafeties(options, /*sync=*/false);
  // A restart replays the memtables, so small ones keep it short.
  options.write_buffer_size = size_t{16} << 20;
  options.max_write_buffer_number = 4;
  // Each memtable is charged in blocks, and there may be hundreds that are nearly empty.
  options.arena_block_size = size_t{32} << 10;
  // A Server gives half of its files to clients.
  if (rlimit files{}; getrlimit(RLIMIT_NOFILE, &files) == 0)
    options.max_open_files = static_cast<int>(std::clamp<rlim_t>(files.rlim_cur / 4, 64, 1 << 20));
  options.keep_log_file_num = 10;
  // RocksDB ends the process if it gets only some of these threads.
  options.max_file_opening_threads = 1;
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

// RocksDB keeps only the text of an error number. It takes a second attempt that succeeds as proof
// that the first has failed for direct I/O, which the store does not ask for by itself.
bool LacksDescriptors(const ::rocksdb::Status& status, const ::rocksdb::Options& options) {
  const std::string text = status.ToString();
  return absl::StrContains(text, std::generic_category().message(EMFILE)) ||
         (absl::StrContains(text, "Direct I/O is not supported") && !options.use_direct_reads &&
          !options.use_direct_io_for_flush_and_compaction);
}

absl::Status NoDescriptors(const std::string& path) {
  return absl::UnavailableError(absl::StrCat("RocksDB in ", path, ": ", os::ErrorText(EMFILE)));
}

// If the list cannot be read otherwise, there is no database yet, or DB::Open fails and tells why.
absl::StatusOr<std::vector<std::string>> ListFamilies(const ::rocksdb::Options& options,
                                                      const std::string& path) {
  std::vector<std::string> names;
  const ::rocksdb::Status listed = ::rocksdb::DB::ListColumnFamilies(options, path, &names);
  if (LacksDescriptors(listed, options)) return NoDescriptors(path);
  if (!listed.ok() || names.empty()) names = {::rocksdb::kDefaultColumnFamilyName};
  return names;
}

absl::Status ToStatus(const ::rocksdb::Status& status, const std::string& path) {
  if (status.ok()) return absl::OkStatus();
  const std::string text = absl::StrCat("RocksDB in ", path, ": ", status.ToString());
  if (status.IsCorruption()) return absl::DataLossError(text);
  if (status.IsNoSpace()) return absl::ResourceExhaustedError(text);
  if (status.IsInvalidArgument()) return absl::InvalidArgumentError(text);
  const bool crowded = absl::StrContains(text, std::generic_category().message(EMFILE));
  return absl::UnavailableError(text + os::WayOut(crowded ? EMFILE : 0));
}

bool KeepsLogsElsewhere(const ::rocksdb::Options& rocks, const std::string& path) {
  std::error_code unknown;
  return !rocks.wal_dir.empty() && !fs::equivalent(rocks.wal_dir, path, unknown);
}

// A new database would find what the old one has left there, and take its log for the whole data.
bool KeepsFilesElsewhere(const RocksOptions& options) {
  ::rocksdb::Options rocks = UsualOptions();
  if (options.configure) options.configure(rocks);
  return KeepsLogsElsewhere(rocks, options.path) || !rocks.db_paths.empty() ||
         !rocks.cf_paths.empty();
}

// RocksDB would create these folders for everybody. One that exists may be shared with others.
void CreatePrivateFolders(const ::rocksdb::Options& rocks, const std::string& path) {
  std::vector<std::string> folders = {path, rocks.wal_dir, rocks.db_log_dir};
  for (const auto* paths : {&rocks.db_paths, &rocks.cf_paths}) {
    for (const ::rocksdb::DbPath& tables : *paths) folders.push_back(tables.path);
  }
  for (const std::string& folder : folders) {
    if (!folder.empty() && rocks.env->FileExists(folder).IsNotFound() &&
        rocks.env->CreateDirIfMissing(folder).ok())
      os::Narrow(folder);
  }
}

// Call it only when the folder has proved to be a store's.
void NarrowWithFiles(const std::string& folder) {
  os::Narrow(folder);
  std::error_code error;
  for (fs::directory_iterator file(folder, error), end; !error && file != end;
       file.increment(error)) {
    if (std::error_code gone; fs::is_regular_file(file->symlink_status(gone)))
      os::Narrow(file->path());
  }
}

// Otherwise a family could be made or dropped although the call fails. RocksDB 11 has no choice.
void IgnoreErrorsOfOptionsFile(auto& options) {
  if constexpr (requires { options.fail_if_options_file_error; })
    options.fail_if_options_file_error = false;
}

// A program that has its own plans for the files or the logs, such as encryption, must not find its
// data in a further file.
bool UsesIntentLog(const RocksOptions& options, Folder::Use use, const Folder& folder) {
  return options.intent_log && options.sync && use == Folder::Use::kManyStores &&
         &folder.base_env() == ::rocksdb::Env::Default() && folder.options().wal_dir.empty();
}

void ConfigureTables(::rocksdb::Options& options, size_t cache_bytes) {
  ::rocksdb::BlockBasedTableOptions table;
  table.block_cache = ::rocksdb::NewLRUCache(cache_bytes);
  // A read of a key that is missing then rarely touches a file.
  table.filter_policy.reset(::rocksdb::NewBloomFilterPolicy(/*bits_per_key=*/10));
  options.table_factory.reset(::rocksdb::NewBlockBasedTableFactory(table));
}

// A batch whose sync has failed may be in the write-ahead log, though in no memtable. RocksDB would
// resume by flushing one family after the other. A restart amid that replays the batch for only
// some families, so the intent log could count changes as inserted that a shard lacks.
class NoResumeAfterFailedWrite : public ::rocksdb::EventListener {
 public:
  void OnErrorRecoveryBegin(::rocksdb::BackgroundErrorReason reason, ::rocksdb::Status /*error*/,
                            bool* resumes) override {
    if (reason == ::rocksdb::BackgroundErrorReason::kWriteCallback) *resumes = false;
  }
};

}  // namespace

// Called on the threads of RocksDB.
class Folder::StallWatch : public ::rocksdb::EventListener {
 public:
  bool Throttled() const {
    constexpr std::chrono::seconds kLately(1);
    const std::lock_guard lock(mutex_);
    return !stalled_.empty() &&
           Clock::now() - Clock::time_point(Clock::duration(written_at_)) < kLately;
  }

  void OnStallConditionsChanged(const ::rocksdb::WriteStallInfo& info) override {
    Note(info.cf_name, info.condition.cur != ::rocksdb::WriteStallCondition::kNormal);
  }
  void Note(const std::string& family, bool stalled) {
    const std::lock_guard lock(mutex_);
    if (stalled) {
      stalled_.insert(family);
    } else {
      stalled_.erase(family);
    }
  }
  bool ShouldBeNotifiedOnFileIO() override { return true; }
  void OnFileWriteFinish(const ::rocksdb::FileOperationInfo& info) override {
    const bool background = absl::EndsWith(info.path, ".sst") || absl::EndsWith(info.path, ".blob");
    if (background) written_at_ = Clock::now().time_since_epoch().count();
  }

 private:
  using Clock = std::chrono::steady_clock;
  mutable std::mutex mutex_;
  std::set<std::string> stalled_;  // Column families.
  std::atomic<Clock::rep> written_at_ = 0;
};

Folder::Folder(const RocksOptions& options)
    : path_(options.path),
      stalls_(std::make_shared<StallWatch>()),
      options_(UsualOptions()),
      writer_(*this, options.sync) {}

Folder::~Folder() {
  if (!in_use_ || !Guarded([this] { return writer_.Close(); }).ok() ||
      !db_->FlushWAL(/*sync=*/true).ok())
    return;
  env_->NoteSyncedLog();
  NoteUnsyncedWrites(base_env(), path_, false).PermitUncheckedError();
}

absl::StatusOr<std::shared_ptr<Folder>> Folder::Open(const RocksOptions& options, Use use,
                                                     Check check) {
  os::ReserveStandardFiles();
  CLUSTERKIT_ASSIGN_OR_RETURN(const SharedThreads threads, SharedThreads::Start());
  absl::StatusOr<std::shared_ptr<Folder>> opened = OpenOnce(options, use, check);
  if (!absl::IsDataLoss(opened.status())) return opened;
  const absl::string_view damage = opened.status().message();
  if (KeepsFilesElsewhere(options)) {
    return absl::DataLossError(absl::StrCat(
        damage, "; move the database aside, with the folders that RocksOptions::configure names ",
        "for its logs and tables, and this node gets its data from the other copies"));
  }
  const absl::StatusOr<std::string> aside = SetAside(options.path);
  if (!aside.ok()) return absl::DataLossError(absl::StrCat(damage, "; ", aside.status().message()));
  if (options.on_notice) {
    options.on_notice(absl::DataLossError(absl::StrCat(
        damage, "; the damaged database is in ", *aside, " now, and this node gets its data from ",
        "the other copies. Delete that folder when the node has caught up. If no other copy is ",
        "left, create the file ", *aside, kSalvageRequest, " and restart the node")));
  }
  return OpenOnce(options, use, check);
}

absl::StatusOr<std::shared_ptr<Folder>> Folder::OpenOnce(const RocksOptions& options, Use use,
                                                         Check check) {
  if (IsPartlySetAside(options.path))
    return absl::DataLossError(
        absl::StrCat("an earlier process has found damage in ", options.path));
  std::shared_ptr<Folder> folder = os::OwnedByThisProcess(new Folder(options));
  ::rocksdb::Options& rocks = folder->options_;
  ConfigureTables(rocks, options.cache_bytes);
  if (options.configure) options.configure(rocks);
  CLUSTERKIT_RETURN_IF_ERROR(CheckDataOptions(rocks));
  if (const auto ignored = SetSafeties(rocks, options.sync);
      !ignored.empty() && options.on_notice) {
    options.on_notice(absl::InvalidArgumentError(
        absl::StrCat("the store ignores these options of RocksOptions::configure, because they ",
                     "would endanger its data: ", absl::StrJoin(ignored, ", "))));
  }
  // With one family RocksDB ignores max_total_wal_size, and only full memtables bound its log.
  if (use == Use::kManyStores && rocks.wal_filter == nullptr)
    rocks.wal_filter = &folder->wal_entries_;
  rocks.listeners.push_back(folder->stalls_);
  // It comes first, so that the program's listeners hear of no recovery that does not begin.
  rocks.listeners.insert(rocks.listeners.begin(), std::make_shared<NoResumeAfterFailedWrite>());
  IgnoreErrorsOfOptionsFile(rocks);
  CreatePrivateFolders(rocks, options.path);
  ::rocksdb::Env& env = *rocks.env;
  // The note must not outlast its log by an operator's doing, or that log would count as lost.
  if (KeepsLogsElsewhere(rocks, options.path) ||
      env.FileExists(options.path + "/CURRENT").IsNotFound())
    env.DeleteFile(absl::StrCat(options.path, "/", kLogNote)).PermitUncheckedError();
  const UnsyncedWrites unsynced = FindUnsyncedWrites(env, options.path);
  // DB::Open deletes a spoilt log, and this process may end before `check` has acted on it.
  RecoveryEnv::OnSpoilt on_spoilt;
  if (unsynced == UnsyncedWrites::kCached)
    on_spoilt = [&env, path = options.path] { return VoidUnsyncedWrites(env, path); };
  const auto logs =
      unsynced == UnsyncedWrites::kNone ? RecoveryEnv::Logs::kSynced : RecoveryEnv::Logs::kPrefix;
  folder->env_ = std::make_unique<RecoveryEnv>(&env, logs, std::move(on_spoilt));
  rocks.env = folder->env_.get();
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::vector<std::string> families,
                              ListFamilies(rocks, options.path));
  if (use == Use::kOneStore && families.size() > 1) {
    return absl::FailedPreconditionError(absl::StrCat(
        options.path, " holds column families of others: give the store a folder of its own"));
  }
  ::rocksdb::Status opened;
  // The program's options may ask for further threads.
  const absl::Status thrown = Guarded([&] {
    opened = folder->OpenFamilies(families);
    return absl::OkStatus();
  });
  if (!thrown.ok()) {
    return absl::UnavailableError(
        absl::StrCat("RocksDB in ", options.path, ": ", thrown.message()));
  }
  if (LacksDescriptors(opened, rocks)) return NoDescriptors(options.path);
  // RocksDB takes its lock first, so a folder that another process uses is never found damaged.
  // Otherwise a file that it misses, or does not expect, is damage too.
  const std::string text = opened.ToString();
  std::error_code ignored;
  const bool file_lost = opened.IsPathNotFound() && fs::exists(options.path + "/CURRENT", ignored);
  const bool current_lost = absl::StrContains(text, "contains existing log file");
  if (file_lost || current_lost) return ToStatus(::rocksdb::Status::Corruption(text), options.path);
  CLUSTERKIT_RETURN_IF_ERROR(ToStatus(opened, options.path));
  CLUSTERKIT_RETURN_IF_ERROR(folder->reclaimer_->Start());
  if (const std::string note = options.path + kDamageNote; fs::exists(note, ignored)) {
    std::string cause;
    ::rocksdb::ReadFileToString(::rocksdb::Env::Default(), note, &cause).PermitUncheckedError();
    cause.resize(std::min(cause.size(), cause.find('\n')));
    return absl::DataLossError(absl::StrCat("an earlier process has found damage: ", cause));
  }
  folder->may_have_lost_writes_ =
      FindUnsyncedWrites(env, options.path) == UnsyncedWrites::kMayBeLost;
  if (const uint64_t bytes = folder->env_->dropped_bytes(); bytes > 0)
    folder->TellDropped(options, absl::StrCat("the last ", bytes, " bytes of the write-ahead log"));
  CLUSTERKIT_ASSIGN_OR_RETURN(const bool torn, Guarded([&] { return folder->writer_.Recover(); }));
  if (torn) folder->TellDropped(options, "the last blocks of INTENT_LOG");
  CLUSTERKIT_RETURN_IF_ERROR(check(folder));
  // RocksDB syncs what is in its folder, but not the name of that folder.
  CLUSTERKIT_RETURN_IF_ERROR(ToStatus(SyncNameOfFolder(env, options.path), options.path));
  CLUSTERKIT_RETURN_IF_ERROR(
      ToStatus(NoteUnsyncedWrites(env, options.path, !options.sync), options.path));
  if (UsesIntentLog(options, use, *folder))
    CLUSTERKIT_RETURN_IF_ERROR(Guarded([&] { return folder->writer_.UseIntentLog(); }));
  folder->env_->NoteSyncedLog();  // Writers then only overwrite the note, and never wait for it.
  NarrowWithFiles(options.path);
  for (const std::string& aside : SetAsideFolders(options.path)) NarrowWithFiles(aside);
  folder->in_use_ = true;
  return folder;
}

void Folder::TellDropped(const RocksOptions& options, const std::string& what) const {
  ::rocksdb::Warn(db_->GetDBOptions().info_log, "clusterkit: dropped %s", what.c_str());
  if (!options.on_notice || may_have_lost_writes_) return;
  options.on_notice(absl::AbortedError(absl::StrCat(
      "the store in ", path_, " has dropped ", what, ", which look like an unfinished write. ",
      "That is normal after a crash or a power cut; if there was none, check the disk")));
}

::rocksdb::Status Folder::OpenFamilies(const std::vector<std::string>& names) {
  std::vector<::rocksdb::ColumnFamilyDescriptor> families;
  families.reserve(names.size());
  for (const std::string& name : names) families.emplace_back(name, options_);
  std::vector<::rocksdb::ColumnFamilyHandle*> handles;
#if ROCKSDB_MAJOR >= 10
  ::rocksdb::Status status = ::rocksdb::DB::Open(options_, path_, families, &handles, &db_);
#else
  ::rocksdb::DB* opened = nullptr;
  ::rocksdb::Status status = ::rocksdb::DB::Open(options_, path_, families, &handles, &opened);
  db_.reset(opened);
#endif
  if (db_ != nullptr) reclaimer_.emplace(*db_);
  for (::rocksdb::ColumnFamilyHandle* handle : handles) Add(handle);
  return status;
}

void Folder::Add(::rocksdb::ColumnFamilyHandle* handle) {
  const FamilyPtr& family = families_[handle->GetName()] = FamilyPtr(handle);
  reclaimer_->OnCreated(family);
  writer_.OnCreated(family);
}

std::vector<std::string> Folder::Families() const {
  std::vector<std::string> names;
  names.reserve(families_.size());
  for (const auto& [name, family] : families_) names.push_back(name);
  return names;
}

absl::StatusOr<Folder::FamilyPtr> Folder::Family(const std::string& name) {
  CLUSTERKIT_RETURN_IF_ERROR(Create({name}));
  return families_.at(name);
}

absl::Status Folder::Create(std::vector<std::string> names) {
  std::erase_if(names, [this](const std::string& name) { return families_.contains(name); });
  if (names.empty()) return absl::OkStatus();
  std::vector<::rocksdb::ColumnFamilyHandle*> made;
  const ::rocksdb::Status status = db_->CreateColumnFamilies(options_, names, &made);
  for (::rocksdb::ColumnFamilyHandle* handle : made) Add(handle);
  return Judge(status);
}

absl::Status Folder::Drop(const std::string& name) {
  const auto found = families_.find(name);
  if (found == families_.end()) return absl::OkStatus();
  CLUSTERKIT_RETURN_IF_ERROR(Judge(db_->DropColumnFamily(found->second.get())));
  writer_.OnDropped(found->second);
  reclaimer_->OnDropped(found->second);
  families_.erase(found);
  stalls_->Note(name, false);
  return absl::OkStatus();
}

absl::Status Folder::WriteDurably(::rocksdb::WriteBatch& batch) {
  ::rocksdb::WriteOptions options;
  options.sync = true;
  return Judge(db_->Write(options, &batch));
}

absl::Status Folder::Judge(const ::rocksdb::Status& status) const {
  // RocksDB misses a blob file only when it reads one of its values.
  if (!status.IsCorruption() && !status.IsPathNotFound()) return ToStatus(status, path_);
  ::rocksdb::WriteStringToFile(::rocksdb::Env::Default(), status.ToString() + "\n",
                               path_ + kDamageNote)
      .PermitUncheckedError();
  return absl::DataLossError(ToStatus(status, path_).message());
}

bool Folder::Throttled() const { return stalls_->Throttled(); }

}  // namespace clusterkit::rocks
