// Numbers, ids and texts as bytes, for the links between nodes and for logs on disk.

#ifndef CLUSTERKIT_BASE_BYTES_H_
#define CLUSTERKIT_BASE_BYTES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "clusterkit/types.h"

namespace clusterkit {

template <typename Out = std::string>
class ByteWriter {
 public:
  ByteWriter() = default;
  explicit ByteWriter(Out before) : out_(std::move(before)) {}

  void Number(uint64_t value) {  // Seven bits a byte, the lowest first.
    for (; value >= 128; value >>= 7) out_.push_back(static_cast<char>(value | 128));
    out_.push_back(static_cast<char>(value));
  }
  void Bytes(std::string_view bytes) {
    Number(bytes.size());
    out_.append(bytes);
  }
  template <typename Tag>
  void Id(const RandomId<Tag>& id) {
    out_.append(reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size());
  }
  void Raw(std::string_view bytes) { out_.append(bytes); }
  size_t size() const { return out_.size(); }
  void Reserve(size_t bytes) { out_.reserve(bytes); }
  Out Take() { return std::move(out_); }

 private:
  Out out_;
};

// After the first error everything reads as zero and empty.
class ByteReader {
 public:
  explicit ByteReader(std::string_view bytes) : rest_(bytes) {}

  uint64_t Number() {
    uint64_t value = 0;
    // Unrolled, each length has a branch of its own, which the processor predicts.
#pragma GCC unroll 10
    for (size_t i = 0; i < 10; ++i) {
      if (i == rest_.size()) break;
      const auto byte = static_cast<uint8_t>(rest_[i]);
      value |= static_cast<uint64_t>(byte & 127) << 7 * i;
      if (byte >= 128) continue;
      rest_.remove_prefix(i + 1);
      return value;
    }
    return Fail();
  }
  // At most `most`.
  uint64_t Number(uint64_t most) {
    const uint64_t value = Number();
    return value <= most ? value : Fail();
  }
  std::string_view Bytes() { return Raw(Number()); }
  template <typename Tag>
  void Id(RandomId<Tag>& id) {
    std::ranges::copy(Raw(id.bytes.size()), id.bytes.begin());
  }
  std::string_view Raw(uint64_t size) {
    if (size > rest_.size()) size = Fail();
    const std::string_view bytes = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return bytes;
  }
  // Of things that take one byte or more each.
  uint64_t Count() { return Number(rest_.size()); }

  uint64_t Fail() {
    ok_ = false;
    rest_ = {};
    return 0;
  }
  bool ok() const { return ok_; }
  std::string_view rest() const { return rest_; }

 private:
  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BASE_BYTES_H_
