// The stores of a process: one column family for each shard.

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "adapters/os/private_files.h"
#include "adapters/rocksdb/damaged_folders.h"
#include "adapters/rocksdb/database.h"
#include "adapters/rocksdb/folder.h"
#include "adapters/rocksdb/opening.h"
#include "adapters/rocksdb/store.h"
#include "base/disk_space.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "clusterkit/rocksdb/store.h"
#include "service/migration/former_layout.h"

#include <rocksdb/db.h>

namespace clusterkit::rocks {

// The databases of a process with one shard, for their export: PATH, and that of a guest in
// PATH.shards. See service/migration/former_layout.h.
//
// RocksDB rewrites a database as it opens it, and the store completes it from its intent log. So
// this class opens copies, which it keeps in PATH.export-scratch.
class FormerStores {
 public:
  explicit FormerStores(const RocksOptions& options) : options_(options) {}  // They outlive this.
  FormerStores(const FormerStores&) = delete;
  FormerStores& operator=(const FormerStores&) = delete;
  ~FormerStores();

  static bool Has(const ShardId& id);
  // Opens nothing. Empty: the process has no such databases, or has gone on to many shards.
  std::vector<ShardId> Stored() const;
  // REQUIRES: Has(id), and the store of the last call is gone.
  absl::StatusOr<std::unique_ptr<StateMachine>> Open(const ShardId& id,
                                                     const RocksStore::ApplyRecord& apply,
                                                     const RocksStore::AnswerQuery& answer);

 private:
  // Copies the database in `path`, and returns the options that lead to the copy.
  RocksOptions CopyOf(const std::string& path);

  const RocksOptions& options_;
  std::string scratch_;  // Empty: nothing was copied.
};

namespace {

// Where `configure` has RocksDB keep files outside the database's folder.
std::vector<std::string*> OtherFoldersOf(::rocksdb::Options& options) {
  std::vector<std::string*> folders;
  if (!options.wal_dir.empty()) folders.push_back(&options.wal_dir);
  for (auto* paths : {&options.db_paths, &options.cf_paths}) {
    for (::rocksdb::DbPath& tables : *paths) folders.push_back(&tables.path);
  }
  return folders;
}

}  // namespace

FormerStores::~FormerStores() {
  if (std::error_code ignored; !scratch_.empty()) std::filesystem::remove_all(scratch_, ignored);
}

bool FormerStores::Has(const ShardId& id) {
  return std::ranges::contains(migration::FormerNodes(), id, &migration::FormerNode::store);
}

std::vector<ShardId> FormerStores::Stored() const {
  if (std::error_code absent; !std::filesystem::exists(options_.path + "/CURRENT", absent) &&
                              !IsPartlySetAside(options_.path))
    return {};
  ::rocksdb::Options rocks;
  if (options_.configure) options_.configure(rocks);
  std::vector<std::string> families;
  ::rocksdb::DB::ListColumnFamilies(rocks, options_.path + ".shards", &families)
      .PermitUncheckedError();
  std::vector<ShardId> stored = {ShardId()};
  for (const std::string& name : families) {
    if (const auto id = ShardId::FromHex(name); id.ok()) stored.push_back(*id);
  }
  return std::ranges::all_of(stored, Has) ? stored : std::vector<ShardId>();
}

RocksOptions FormerStores::CopyOf(const std::string& path) {
  namespace fs = std::filesystem;
  scratch_ = options_.path + ".export-scratch";
  fs::remove_all(scratch_);
  fs::create_directory(scratch_);
  os::Narrow(scratch_);
  // RocksDB keeps no files in subfolders, and one folder may lie in another. Two settings may name
  // one folder, which then has one copy.
  const auto copy_of = [scratch = scratch_, copied = std::make_shared<std::set<fs::path>>()](
                           const std::string& folder) {
    const fs::path copy = scratch / fs::weakly_canonical(folder).relative_path();
    if (!fs::exists(folder) || !copied->insert(copy).second) return copy.string();
    fs::create_directories(copy);
    for (const fs::directory_entry& entry : fs::directory_iterator(folder)) {
      if (entry.is_regular_file()) fs::copy_file(entry, copy / entry.path().filename());
    }
    return copy.string();
  };
  RocksOptions options = options_;
  options.path = copy_of(path);
  options.configure = [copy_of, configure = options_.configure](::rocksdb::Options& rocks) {
    if (configure) configure(rocks);
    for (std::string* folder : OtherFoldersOf(rocks)) *folder = copy_of(*folder);
    rocks.db_log_dir.clear();
  };
  return options;
}

absl::StatusOr<std::unique_ptr<StateMachine>> FormerStores::Open(
    const ShardId& id, const RocksStore::ApplyRecord& apply,
    const RocksStore::AnswerQuery& answer) {
  return Guarded([&] -> absl::StatusOr<std::unique_ptr<StateMachine>> {
    if (id.IsZero()) return RocksStore::Open(CopyOf(options_.path), apply, answer);
    const RocksOptions options = CopyOf(options_.path + ".shards");
    CLUSTERKIT_ASSIGN_OR_RETURN(Program program, ProgramOf(options, apply, answer));
    CLUSTERKIT_ASSIGN_OR_RETURN(const std::shared_ptr<Folder> folder,
                                OpenForStores(options, Folder::Use::kManyStores));
    CLUSTERKIT_ASSIGN_OR_RETURN(std::shared_ptr<Database> database,
                                Database::Open(folder, id.ToHex()));
    return NewStore(std::move(database), std::move(program));
  });
}

}  // namespace clusterkit::rocks

namespace clusterkit {
namespace {

class Stores final : public StateMachines {
 public:
  Stores(RocksOptions options, RocksStore::ApplyRecord apply, RocksStore::AnswerQuery answer)
      : options_(rocks::Anchored(std::move(options))),
        apply_(std::move(apply)),
        answer_(std::move(answer)) {
    while (options_.path.size() > 1 && options_.path.back() == '/') options_.path.pop_back();
  }

  absl::StatusOr<std::unique_ptr<StateMachine>> Open(const ShardId& shard) override {
    if (rocks::FormerStores::Has(shard)) return former_.Open(shard, apply_, answer_);
    CLUSTERKIT_ASSIGN_OR_RETURN(rocks::Program program,
                                rocks::ProgramOf(options_, apply_, answer_));
    CLUSTERKIT_RETURN_IF_ERROR(OpenFolder());
    CLUSTERKIT_ASSIGN_OR_RETURN(std::shared_ptr<rocks::Database> database,
                                rocks::Database::Open(folder_, shard.ToHex()));
    return rocks::NewStore(std::move(database), std::move(program));
  }

  absl::StatusOr<std::vector<ShardId>> Stored() override {
    std::vector<ShardId> stored = former_.Stored();
    std::error_code error;
    if (!stored.empty() || (!std::filesystem::exists(SharedPath(), error) && !error)) return stored;
    CLUSTERKIT_RETURN_IF_ERROR(OpenFolder());
    for (const std::string& name : folder_->Families()) {
      if (const auto shard = ShardId::FromHex(name); shard.ok()) stored.push_back(*shard);
    }
    return stored;
  }

  absl::Status Erase(const ShardId& shard) override {
    CLUSTERKIT_RETURN_IF_ERROR(OpenFolder());
    return folder_->Drop(shard.ToHex());
  }

  // Open() meets the same errors.
  void Prepare(const std::vector<ShardId>& shards) override {
    std::vector<std::string> names;
    names.reserve(shards.size());
    for (const ShardId& shard : shards) names.push_back(shard.ToHex());
    if (OpenFolder().ok()) folder_->Create(std::move(names)).IgnoreError();
  }

  // Before the folder exists, its parent tells.
  std::optional<Space> space() const override {
    for (const std::filesystem::path& path :
         {std::filesystem::path(SharedPath()), std::filesystem::path(options_.path),
          std::filesystem::path(options_.path).parent_path() / "."}) {
      std::error_code error;
      const std::filesystem::space_info disk = std::filesystem::space(path, error);
      if (!error && disk.capacity > 0) return Space{disk.available, disk.capacity};
    }
    return std::nullopt;
  }

  std::vector<std::string> DamagedFolders() const override {
    return rocks::UnsalvagedFolders(SharedPath());
  }

  // One thread writes for all shards. More would only wait for that one.
  int SyncThreads() const override { return 1; }
  int ApplyThreads() const override { return options_.apply_threads; }

 private:
  std::string SharedPath() const { return options_.path + ".shards"; }

  absl::Status OpenFolder() {
    if (folder_ != nullptr) return absl::OkStatus();
    RocksOptions options = options_;
    options.path = SharedPath();
    options.configure = [this](::rocksdb::Options& rocks) {
      rocks.db_write_buffer_size = rocks.max_total_wal_size = size_t{256} << 20;
      // The reserve of a small disk must do for a flush of all that the log holds.
      if (const uint64_t half = DiskReserve(space().value_or(Space{0, UINT64_MAX}).total) / 2;
          half < rocks.max_total_wal_size) {
        rocks.max_total_wal_size = std::max<uint64_t>(half, 1);
        rocks.allow_fallocate = false;
      }
      // The files of an erased shard are deleted in the background, so that the others sync on.
      rocks.avoid_unnecessary_blocking_io = true;
      if (options_.configure) options_.configure(rocks);
    };
    CLUSTERKIT_ASSIGN_OR_RETURN(folder_,
                                rocks::OpenForStores(options, rocks::Folder::Use::kManyStores));
    return absl::OkStatus();
  }

  RocksOptions options_;
  const RocksStore::ApplyRecord apply_;
  const RocksStore::AnswerQuery answer_;
  rocks::FormerStores former_{options_};
  std::shared_ptr<rocks::Folder> folder_;
};

}  // namespace

std::unique_ptr<StateMachines> RocksStore::ForEachShard(RocksOptions options, ApplyRecord apply,
                                                        AnswerQuery answer) {
  return std::make_unique<Stores>(std::move(options), std::move(apply), std::move(answer));
}

}  // namespace clusterkit
