// Texts behind their length, of which pieces and batches of log entries consist.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_TEXTS_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_TEXTS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/byte_order.h"

namespace clusterkit::rocks {

// Four bytes of length, the low one first, and the text. A piece is keys and values in turn.
inline void AppendText(std::string& out, std::string_view text) {
  AppendNumber<std::endian::little>(out, text.size(), 4);
  out.append(text);
}

inline std::optional<std::string_view> TakeText(std::string_view& in) {
  if (in.size() < 4) return std::nullopt;
  const size_t size = NumberOf<std::endian::little>(in.substr(0, 4));
  if (in.size() - 4 < size) return std::nullopt;
  const std::string_view text = in.substr(4, size);
  in.remove_prefix(4 + size);
  return text;
}

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_TEXTS_H_
