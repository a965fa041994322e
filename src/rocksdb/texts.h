// Texts behind their length, of which pieces and batches of log entries consist.

#ifndef CLUSTERKIT_ROCKSDB_TEXTS_H_
#define CLUSTERKIT_ROCKSDB_TEXTS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace clusterkit::rocks {

// Four bytes of length, the low one first, and the text. A piece is keys and values in turn.
inline void AppendText(std::string& out, std::string_view text) {
  std::array<char, 4> size{};
  for (size_t byte = 0; byte < size.size(); ++byte)
    size[byte] = static_cast<char>(text.size() >> 8 * byte);
  out.append(size.data(), size.size()).append(text);
}

inline std::optional<std::string_view> TakeText(std::string_view& in) {
  if (in.size() < 4) return std::nullopt;
  size_t size = 0;
  for (int byte = 3; byte >= 0; --byte) size = size << 8 | static_cast<uint8_t>(in[byte]);
  if (in.size() - 4 < size) return std::nullopt;
  const std::string_view text = in.substr(4, size);
  in.remove_prefix(4 + size);
  return text;
}

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ROCKSDB_TEXTS_H_
