// What the service does: it keeps values under keys. All the rest is clusterkit's.

#ifndef CLUSTERKIT_EXAMPLES_SHARDED_ROCKSDB_STORE_H_
#define CLUSTERKIT_EXAMPLES_SHARDED_ROCKSDB_STORE_H_

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "clusterkit/rocksdb/store.h"

// Records are "SET key value" and "DEL key". A Client may send any bytes.
inline std::string ApplyRecord(clusterkit::SlotData& data, std::string_view record) {
  if (!record.starts_with("SET ") && !record.starts_with("DEL ")) return "ERROR say SET or DEL";
  const std::string_view words = record.substr(4), key = words.substr(0, words.find(' '));
  if (record.starts_with("SET ")) {
    data.Put(key, words.substr(std::min(words.size(), key.size() + 1)));
  } else {
    data.Delete(key);
  }
  return "OK";
}

// Queries are keys.
inline std::string AnswerQuery(const clusterkit::SlotData& data, std::string_view key) {
  const std::optional<std::string> value = data.Get(key);
  return value ? "VALUE " + *value : "NONE";
}

#endif  // CLUSTERKIT_EXAMPLES_SHARDED_ROCKSDB_STORE_H_
