#include "rocksdb/former_stores.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>

#include "base/guarded.h"
#include "base/status_macros.h"
#include "os/private_files.h"
#include "rocksdb/damaged_folders.h"
#include "rocksdb/database.h"
#include "rocksdb/opening.h"
#include "rocksdb/store.h"
#include "service/migration/former_layout.h"

namespace clusterkit::rocks {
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
