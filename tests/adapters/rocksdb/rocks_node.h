// A store on RocksDB whose files a test can tear and damage.

#ifndef CLUSTERKIT_TESTS_ADAPTERS_ROCKSDB_ROCKS_NODE_H_
#define CLUSTERKIT_TESTS_ADAPTERS_ROCKSDB_ROCKS_NODE_H_

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>
#include <rocksdb/system_clock.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "clusterkit/random.h"
#include "clusterkit/rocksdb/store.h"
#include "service/storage/bookmark.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace clusterkit::recovery_test {

namespace fs = std::filesystem;
using Catch::Contains;

inline constexpr uint64_t kCopy = 77;
inline constexpr size_t kPage = 4096;

inline std::string Noise(size_t bytes, uint64_t seed) {
  Rng rng(seed);
  std::string noise(bytes, 0);
  for (char& byte : noise) byte = static_cast<char>(rng.Next() | 3);
  return noise;
}

inline std::string BytesOf(const fs::path& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}
inline void Overwrite(const fs::path& path, size_t at, const std::string& bytes) {
  std::string all = BytesOf(path);
  all.resize(std::max(all.size(), at + bytes.size()));
  std::ofstream(path, std::ios::binary) << all.replace(at, bytes.size(), bytes);
}
inline void Flip(const fs::path& path, size_t at, int bits = 1) {
  Overwrite(path, at, std::string(1, static_cast<char>(BytesOf(path).at(at) ^ bits)));
}
inline void Append(const fs::path& path, const std::string& bytes) {
  Overwrite(path, fs::file_size(path), bytes);
}

// As on a file system that finds its lack of space only at the sync.
struct LateFullFile : ::rocksdb::FSWritableFileOwnerWrapper {
  LateFullFile(std::unique_ptr<FSWritableFile> file, const std::atomic<bool>& full)
      : FSWritableFileOwnerWrapper(std::move(file)), full(full) {}
  ::rocksdb::IOStatus Sync(const ::rocksdb::IOOptions& options,
                           ::rocksdb::IODebugContext* debug) override {
    return full ? ::rocksdb::IOStatus::NoSpace() : target()->Sync(options, debug);
  }
  const std::atomic<bool>& full;
};

struct HookedFiles : ::rocksdb::FileSystemWrapper {
  HookedFiles() : FileSystemWrapper(::rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "hooked"; }
  ::rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                                 const ::rocksdb::IOOptions& options,
                                 ::rocksdb::IODebugContext* debug) override {
    if (before_rename) before_rename(fs::path(to).filename());
    return target()->RenameFile(from, to, options, debug);
  }
  ::rocksdb::IOStatus NewWritableFile(const std::string& name,
                                      const ::rocksdb::FileOptions& options,
                                      std::unique_ptr<::rocksdb::FSWritableFile>* file,
                                      ::rocksdb::IODebugContext* debug) override {
    ::rocksdb::IOStatus made = target()->NewWritableFile(name, options, file, debug);
    if (made.ok() && name.ends_with(".log"))
      *file = std::make_unique<LateFullFile>(std::move(*file), log_is_full);
    return made;
  }
  std::function<void(const std::string& new_name)> before_rename;
  std::atomic<bool> log_is_full = false;
};

struct LeapingClock : ::rocksdb::SystemClockWrapper {
  LeapingClock() : SystemClockWrapper(::rocksdb::SystemClock::Default()) {}
  const char* Name() const override { return "leaping"; }
  uint64_t NowNanos() override { return target_->NowNanos() + seconds_ahead * 1'000'000'000; }
  std::atomic<uint64_t> seconds_ahead = 0;
};

struct Machine : ::rocksdb::EnvWrapper {
  Machine() : EnvWrapper(::rocksdb::Env::Default()) {
    file_system_ = files;
    system_clock_ = clock;
  }
  ::rocksdb::Status RenameFile(const std::string& from, const std::string& to) override {
    return files->RenameFile(from, to, {}, nullptr);
  }
  const std::shared_ptr<HookedFiles> files = std::make_shared<HookedFiles>();
  const std::shared_ptr<LeapingClock> clock = std::make_shared<LeapingClock>();
};

// Write number n puts a value into slot n, and is the entry n of its copy.
struct Node {
  TempDir dir;
  Machine machine;
  std::vector<std::string> notices;
  RocksOptions options{
      dir.path() + "/store", /*sync=*/true, nullptr,
      [this](const absl::Status& notice) { notices.push_back(notice.ToString()); }};
  const ShardId shard = ShardId::FromHex(std::string(40, '1')).value();
  const fs::path folder = options.path + ".shards", aside = options.path + ".shards.damaged-1";
  std::unique_ptr<StateMachines> stores;
  std::unique_ptr<StateMachine> store;
  std::vector<std::string> values;
  std::shared_ptr<::rocksdb::EventListener> listener;
  bool own_env = true;     // The store then has no intent log.
  bool many_logs = false;  // Each full memtable begins a new log, and none is flushed.

  void Start() {
    Stop();
    options.configure = [this](::rocksdb::Options& rocks) {
      if (own_env) rocks.env = &machine;
      if (listener) rocks.listeners.push_back(listener);
      // No file is deleted amid a Crash().
      rocks.avoid_unnecessary_blocking_io = false;
      rocks.disable_auto_compactions = true;
      if (!many_logs) return;
      rocks.write_buffer_size = 64 << 10;
      rocks.max_write_buffer_number = 100;
      rocks.min_write_buffer_number_to_merge = 90;
    };
    stores = RocksStore::ForEachShard(
        options, [](SlotData& data, std::string_view value) { return data.Put("k", value), ""; },
        [](const SlotData& data, std::string_view) { return data.Get("k").value_or(""); });
    auto opened = stores->Open(shard);
    REQUIRE(opened.status() == absl::OkStatus());
    store = *std::move(opened);
  }
  void Stop() {
    store.reset();
    stores.reset();
  }
  // Leaves the files as they are now.
  void Crash() {
    const fs::path image = dir.path() + "/image";
    fs::copy(folder, image);
    Stop();
    fs::remove_all(folder);
    fs::rename(image, folder);
  }
  // Leaves the files as they are when a start is about to give a file a name with this beginning.
  void CrashInStartBefore(const std::string& name) {
    const fs::path image = dir.path() + "/image";
    machine.files->before_rename = [&](const std::string& next) {
      if (next.starts_with(name) && !fs::exists(image)) fs::copy(folder, image);
    };
    Start();
    Stop();
    machine.files->before_rename = nullptr;
    fs::remove_all(folder);
    fs::rename(image, folder);
  }
  void Reboot() const {
    if (fs::exists(folder / "UNSYNCED_WRITES")) Flip(folder / "UNSYNCED_WRITES", 0);
  }

  void Write(int count, size_t bytes = 1000) {
    for (; count > 0; --count) {
      values.push_back(Noise(bytes, values.size()));
      BookmarkFields fields;
      fields.copy = kCopy;
      const std::string bookmark = EncodeBookmark(fields, {{{Epoch{1}, values.size()}}, Epoch{}});
      REQUIRE(store->Apply({Slot(values.size() - 1), values.back(), bookmark}).ok());
      REQUIRE(store->Sync(bookmark)().ok());
    }
  }
  static SlotId Slot(size_t write) { return SlotId{static_cast<uint16_t>(write)}; }
  bool Has(size_t write) const { return store->Read(Slot(write), "").value() == values[write]; }
  uint64_t Copy() const {
    const std::string bookmark = store->Bookmark();
    return bookmark.empty() ? 0 : DecodeBookmark(bookmark).value().fields.copy;
  }
  Position End() const {
    const std::string bookmark = store->Bookmark();
    return bookmark.empty() ? Position() : DecodeBookmark(bookmark).value().history.end();
  }
  // The number of writes that the bookmark tells of. The store must have just those.
  size_t Kept() const {
    const size_t kept = End().offset;
    for (size_t write = 0; write < values.size(); ++write) REQUIRE(Has(write) == (write < kept));
    return kept;
  }

  // Those whose name has this part, the oldest first.
  std::vector<fs::path> Files(const std::string& part) const {
    std::vector<fs::path> files;
    for (const auto& file : fs::directory_iterator(folder)) {
      if (file.path().filename().string().find(part) != std::string::npos) files.push_back(file);
    }
    REQUIRE_FALSE(files.empty());
    std::ranges::sort(files);
    return files;
  }
  fs::path Log() const { return Files(".log").back(); }
  fs::path Manifest() const { return Files("MANIFEST-").back(); }

  // The store is empty afterwards.
  void SetAside() {
    Stop();
    std::ofstream(folder / "DAMAGED") << "by a test\n";
    Start();
  }
  void Salvage() {
    Start();
    REQUIRE(fs::exists(aside));
    std::ofstream(aside / "SALVAGE").flush();
    Start();
  }
};

}  // namespace clusterkit::recovery_test

#endif  // CLUSTERKIT_TESTS_ADAPTERS_ROCKSDB_ROCKS_NODE_H_
