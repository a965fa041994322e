// Numbers as up to eight bytes, in either order.

#ifndef CLUSTERKIT_SRC_BASE_BYTE_ORDER_H_
#define CLUSTERKIT_SRC_BASE_BYTE_ORDER_H_

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace clusterkit {

// Appends the lowest `bytes` bytes of `number`. REQUIRES: `bytes` is at most 8.
template <std::endian Order>
void AppendNumber(std::string& out, uint64_t number, size_t bytes) {
  const auto all = std::bit_cast<std::array<char, 8>>(
      Order == std::endian::native ? number : std::byteswap(number));
  out.append(all.data() + (Order == std::endian::big ? all.size() - bytes : 0), bytes);
}

// Of more than eight bytes, only the lowest eight count.
template <std::endian Order>
uint64_t NumberOf(std::string_view bytes) {
  std::array<char, 8> all{};
  const size_t size = std::min(bytes.size(), all.size());
  if constexpr (Order == std::endian::big) {
    bytes.copy(all.data() + all.size() - size, size, bytes.size() - size);
  } else {
    bytes.copy(all.data(), size);
  }
  const auto number = std::bit_cast<uint64_t>(all);
  return Order == std::endian::native ? number : std::byteswap(number);
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_BASE_BYTE_ORDER_H_
