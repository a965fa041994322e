// The stores of a process: one column family for each shard.

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "clusterkit/rocksdb/store.h"
#include "model/disk_space.h"
#include "rocksdb/damaged_folders.h"
#include "rocksdb/database.h"
#include "rocksdb/folder.h"
#include "rocksdb/former_stores.h"
#include "rocksdb/opening.h"
#include "rocksdb/store.h"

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
