#include "kvserver/data/lzf.h"

#include <lzf.h>

#include <limits>

namespace kv {

bool LzfDecompress(std::string_view packed, size_t size, std::string* out) {
  // A repetition takes two bytes, or three for the longest, of 264.
  constexpr size_t kMaxExpansion = 264 / 3;
  constexpr size_t kMostBytes = std::numeric_limits<unsigned>::max();
  out->clear();
  if (packed.empty() || size == 0) return packed.empty() && size == 0;
  if (size / kMaxExpansion > packed.size() || size > kMostBytes || packed.size() > kMostBytes)
    return false;
  out->resize(size);
  return lzf_decompress(packed.data(), packed.size(), out->data(), size) == size;
}

}  // namespace kv
