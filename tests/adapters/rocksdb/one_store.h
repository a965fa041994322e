// A RocksStore of keys and values in a folder of its own.

#ifndef CLUSTERKIT_TESTS_ADAPTERS_ROCKSDB_ONE_STORE_H_
#define CLUSTERKIT_TESTS_ADAPTERS_ROCKSDB_ONE_STORE_H_

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "adapters/rocksdb/folder.h"
#include "clusterkit/rocksdb/store.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace clusterkit {

// Records are "key=value", or "key" to delete it. The answer is the value before.
inline std::string SetOrDelete(SlotData& data, std::string_view record) {
  const size_t equals = record.find('=');
  const std::string_view key = record.substr(0, equals);
  std::string before = data.Get(key).value_or("none");
  if (equals == std::string_view::npos) {
    data.Delete(key);
  } else {
    data.Put(key, record.substr(equals + 1));
  }
  return before;
}

inline std::string ListFrom(const SlotData& data, std::string_view from) {
  std::string list;
  data.Scan(from, [&](std::string_view key, std::string_view value) {
    list.append(key).append("=").append(value).append(" ");
    return true;
  });
  return list;
}

struct OneStore {
  TempDir dir;
  std::vector<std::string> notices;
  RocksOptions options{
      dir.path() + "/store", /*sync=*/false, nullptr,
      [this](const absl::Status& notice) { notices.push_back(notice.ToString()); }};
  std::unique_ptr<RocksStore> store;

  OneStore() { REQUIRE(Open().ok()); }
  absl::Status Open() {
    store.reset();
    auto opened = RocksStore::Open(options, SetOrDelete, ListFrom);
    if (!opened.ok()) return opened.status();
    store = *std::move(opened);
    return absl::OkStatus();
  }
  std::string Apply(uint16_t slot, const std::string& record) const {
    return store->Apply({SlotId{slot}, record, "applied"}).value();
  }
  std::string List(uint16_t slot, const std::string& from = "") const {
    return store->Read(SlotId{slot}, from).value();
  }
  void Sync(const std::string& bookmark = "synced") const {
    StateMachine::Wait wait = store->Sync(bookmark);
    const absl::Status status = wait ? wait() : absl::UnknownError("the store did not sync");
    REQUIRE(status == absl::OkStatus());
  }
  // The newest file of the database with this ending.
  std::filesystem::path File(const std::string& ending) const {
    std::filesystem::path newest;
    for (const auto& file : std::filesystem::directory_iterator(options.path)) {
      if (file.path().extension() == ending && file.path() > newest) newest = file.path();
    }
    return newest;
  }
  // Works on the closed database, as another program would.
  void Put(const std::string& key, const std::string& value) {
    store.reset();
    const auto folder = rocks::Folder::Open(options, rocks::Folder::Use::kOneStore,
                                            [](const auto&) { return absl::OkStatus(); });
    REQUIRE(folder.ok());
    REQUIRE((*folder)->db().Put({}, key, value).ok());
  }
};

inline void FlipBit(const std::filesystem::path& path, std::streamoff at) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  const int byte = file.seekg(at).get();
  REQUIRE(file.seekp(at).put(static_cast<char>(byte ^ 1)).good());
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_TESTS_ADAPTERS_ROCKSDB_ONE_STORE_H_
