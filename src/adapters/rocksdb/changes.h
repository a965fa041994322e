// What one sync of one store writes, as a whole or not at all.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_CHANGES_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_CHANGES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "adapters/rocksdb/texts.h"
#include "base/byte_order.h"

namespace clusterkit::rocks {

// The two LogStores of a state machine.
enum LogKind : uint8_t { kRecordLog, kRequestLog, kLogKinds };

// The intent log stores changes in this form: the kind in one byte, and then the key and the value
// as texts. So a replay never calls the program, which may be of another version by then.
struct StoredChange {
  enum class Kind : uint8_t {
    // Of a sync. The value is its bookmark. The key has the CRC32C of the bookmark before, and the
    // id
    // of the column family, in four bytes each.
    kBegin = 0,
    kPut = 1,
    kDelete = 2,
    kClear = 3,      // All earlier keys of the slot with this key are gone.
    kKeepBatch = 4,  // A batch of a LogStore, under its key.
    kTrimBatch = 5,
    kKeepInWal = 6,  // The same for WalEntries.
    kTrimInWal = 7,
  };
  static constexpr size_t kHeadBytes = 9;

  void AppendTo(std::string& out) const {
    out.push_back(static_cast<char>(kind));
    AppendText(out, key);
    AppendText(out, value);
  }
  // Empty: `in` is at its end, or malformed.
  static std::optional<StoredChange> TakeFrom(std::string_view& in) {
    if (in.empty()) return std::nullopt;
    const auto kind = static_cast<Kind>(in.front());
    std::string_view rest = in.substr(1);
    const auto key = TakeText(rest), value = TakeText(rest);
    if (!key || !value || kind > Kind::kTrimInWal) return std::nullopt;
    in = rest;
    return StoredChange{kind, *key, *value};
  }

  Kind kind = Kind::kBegin;
  std::string_view key, value = {};
};

// Numbers in keys have the high byte first, so that they sort.
inline std::string NumberKey(std::string_view prefix, uint64_t number, size_t bytes = 8) {
  std::string key(prefix);
  AppendNumber<std::endian::big>(key, number, bytes);
  return key;
}
// Of the last eight bytes at most.
inline uint64_t NumberIn(std::string_view key) { return NumberOf<std::endian::big>(key); }
inline std::string_view LogPrefix(LogKind kind) {
  return kind == kRecordLog ? "\xff\xfe" : "\xff\xfc";
}

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_CHANGES_H_
