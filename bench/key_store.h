// The state machine of the benchmarks. A write is "KEY VALUE", and a query is a key.

#ifndef CLUSTERKIT_BENCH_KEY_STORE_H_
#define CLUSTERKIT_BENCH_KEY_STORE_H_

#include <memory>
#include <string>
#include <string_view>

#include "clusterkit/rocksdb/store.h"
#include "load.h"

namespace clusterkit::bench {

inline std::string RecordOf(const std::string& key) {
  const std::string_view value = NextValue();
  return absl::StrCat(key, " ", absl::string_view(value.data(), value.size()));
}

// The empty query lists a slot.
inline std::unique_ptr<StateMachines> KeysInRocksDb(const std::string& path) {
  const auto apply = [](SlotData& data, std::string_view record) {
    const size_t blank = record.find(' ');
    data.Put(record.substr(0, blank), record.substr(blank + 1));
    return std::string("OK");
  };
  const auto answer = [](const SlotData& data, std::string_view key) {
    if (!key.empty()) return data.Get(key).value_or("");
    std::string lines;
    data.Scan("", [&](std::string_view name, std::string_view value) {
      lines.append(name).append(" ").append(value).append("\n");
      return true;
    });
    return lines;
  };
  return RocksStore::ForEachShard({.path = path}, apply, answer);
}

}  // namespace clusterkit::bench

#endif  // CLUSTERKIT_BENCH_KEY_STORE_H_
