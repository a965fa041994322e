// One database for each shard of a process.

#include <fcntl.h>
#include <rocksdb/options.h>
#include <rocksdb/write_buffer_manager.h>
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "clusterkit/rocksdb/store.h"

namespace clusterkit {
namespace {

constexpr char kErased[] = ".erased";

absl::Status FolderError(const std::filesystem::path& path, const std::error_code& error) {
  if (!error) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(path.string(), ": ", error.message()));
}

// RocksDB syncs what is in its folder, but not the name of that folder.
absl::Status SyncFolder(const std::filesystem::path& path) {
  const int folder = open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const int error = folder < 0 || fsync(folder) != 0 ? errno : 0;
  if (folder >= 0) close(folder);
  return FolderError(path, {error, std::generic_category()});
}

class Stores final : public StateMachines {
 public:
  Stores(RocksOptions options, RocksStore::ApplyRecord apply, RocksStore::AnswerQuery answer)
      : options_(std::move(options)), apply_(std::move(apply)), answer_(std::move(answer)) {
    while (options_.path.size() > 1 && options_.path.back() == '/') options_.path.pop_back();
    shards_ = options_.path + ".shards";
  }

  absl::StatusOr<std::unique_ptr<StateMachine>> Open(const ShardId& shard) override {
    RocksOptions options = options_;
    if (!shard.IsZero()) {
      options.path = shards_ / shard.ToHex();
      options.configure = [this](::rocksdb::Options& rocks) {
        rocks.write_buffer_manager = memtables_;
        if (options_.configure) options_.configure(rocks);
      };
      std::error_code error;
      std::filesystem::create_directory(shards_, error);
      CLUSTERKIT_RETURN_IF_ERROR(FolderError(shards_, error));
    }
    CLUSTERKIT_ASSIGN_OR_RETURN(std::unique_ptr<StateMachine> store,
                                RocksStore::Open(options, apply_, answer_));
    if (!shard.IsZero() && options.sync) {
      CLUSTERKIT_RETURN_IF_ERROR(SyncFolder(shards_));
      CLUSTERKIT_RETURN_IF_ERROR(SyncFolder(shards_ / ".."));
    }
    return store;
  }

  absl::StatusOr<std::vector<ShardId>> Stored() override {
    std::vector<ShardId> stored;
    std::error_code error;
    if (std::filesystem::exists(options_.path + "/CURRENT", error)) stored.emplace_back();
    std::vector<std::filesystem::path> half_erased;
    std::filesystem::directory_iterator entry(shards_, error);
    if (error == std::errc::no_such_file_or_directory) return stored;
    for (; !error && entry != std::filesystem::directory_iterator(); entry.increment(error)) {
      const absl::StatusOr<ShardId> shard = ShardId::FromHex(entry->path().stem().string());
      if (shard.ok() && !entry->path().has_extension()) stored.push_back(*shard);
      if (shard.ok() && entry->path().extension() == kErased) half_erased.push_back(entry->path());
    }
    CLUSTERKIT_RETURN_IF_ERROR(FolderError(shards_, error));
    for (const std::filesystem::path& path : half_erased) std::filesystem::remove_all(path, error);
    return stored;
  }

  // A crash must not leave a part of a database under the shard's name.
  absl::Status Erase(const ShardId& shard) override {
    const std::filesystem::path path = shards_ / shard.ToHex(), erased = path.string() + kErased;
    std::error_code error;
    std::filesystem::remove_all(erased, error);
    if (!error) std::filesystem::rename(path, erased, error);
    if (error == std::errc::no_such_file_or_directory) return absl::OkStatus();
    CLUSTERKIT_RETURN_IF_ERROR(FolderError(path, error));
    CLUSTERKIT_RETURN_IF_ERROR(SyncFolder(shards_));
    std::filesystem::remove_all(erased, error);
    return FolderError(erased, error);
  }

 private:
  RocksOptions options_;
  const RocksStore::ApplyRecord apply_;
  const RocksStore::AnswerQuery answer_;
  std::filesystem::path shards_;
  const std::shared_ptr<::rocksdb::WriteBufferManager> memtables_ =
      std::make_shared<::rocksdb::WriteBufferManager>(size_t{256} << 20);
};

}  // namespace

std::unique_ptr<StateMachines> RocksStore::ForEachShard(RocksOptions options, ApplyRecord apply,
                                                        AnswerQuery answer) {
  return std::make_unique<Stores>(std::move(options), std::move(apply), std::move(answer));
}

}  // namespace clusterkit
