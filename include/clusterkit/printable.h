// Text of a client, a peer or a state machine, on its way to a log or a terminal.

#ifndef CLUSTERKIT_PRINTABLE_H_
#define CLUSTERKIT_PRINTABLE_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace clusterkit {
namespace internal {

// Bytes of the character at the beginning of `text`, or 0 if it is malformed or a control.
inline size_t PrintableSize(std::string_view text) {
  constexpr std::array<uint32_t, 5> kLeast = {0, 0, 0xa0, 0x800, 0x10000};
  const auto first = static_cast<unsigned char>(text.front());
  if (first < 0x80) return first >= 0x20 && first != 0x7f ? 1 : 0;
  const size_t size = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc0 || first > 0xf4 || text.size() < size) return 0;
  uint32_t point = first & (0x7fU >> size);
  for (const char next : text.substr(1, size - 1)) {
    if ((next & 0xc0) != 0x80) return 0;
    point = point << 6 | (next & 0x3f);
  }
  const auto within = [point](uint32_t from, uint32_t to) { return point >= from && point <= to; };
  const bool reorders = within(0x2028, 0x202e) || within(0x2066, 0x2069);
  return within(kLeast[size], 0x10ffff) && !within(0xd800, 0xdfff) && !reorders ? size : 0;
}

}  // namespace internal

// Returns `text` as one line of UTF-8 that cannot control a terminal. Each byte of a control
// character, of one that reorders or breaks lines, and of malformed UTF-8 becomes \xNN. All other
// text stays as it is, in whatever script. Thread-safe.
inline std::string PrintableText(std::string_view text) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string printable;
  while (!text.empty()) {
    const size_t size = internal::PrintableSize(text);
    const auto first = static_cast<unsigned char>(text.front());
    if (size == 0) printable += {'\\', 'x', kDigits[first >> 4], kDigits[first & 0xf]};
    printable += text.substr(0, size);
    text.remove_prefix(size == 0 ? 1 : size);
  }
  return printable;
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_PRINTABLE_H_
