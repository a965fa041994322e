#include "adapters/file/checksum.h"

#include <array>
#include <charconv>

#include "absl/strings/str_cat.h"

namespace clusterkit::file {
namespace {

constexpr uint64_t kPolynomial = 0xC96C5795D7870F42;  // ECMA-182, reflected.

constexpr std::array<uint64_t, 256> MakeTable() {
  std::array<uint64_t, 256> table{};
  for (uint64_t byte = 0; byte < table.size(); ++byte) {
    uint64_t crc = byte;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? kPolynomial : 0);
    table[byte] = crc;
  }
  return table;
}

constexpr std::array<uint64_t, 256> kTable = MakeTable();

// Table n tells what a byte adds when n more bytes follow, so that eight bytes take one step.
constexpr auto kStrides = [] {
  std::array<std::array<uint64_t, 256>, 8> tables{kTable};
  for (size_t n = 1; n < tables.size(); ++n) {
    for (size_t byte = 0; byte < 256; ++byte)
      tables[n][byte] = kTable[tables[n - 1][byte] & 0xff] ^ (tables[n - 1][byte] >> 8);
  }
  return tables;
}();

}  // namespace

uint64_t Checksum(std::string_view bytes) {
  uint64_t crc = ~uint64_t{0};
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
    uint64_t next = 0;
#pragma GCC unroll 8
    for (size_t n = 0; n < 8; ++n)
      next ^= kStrides[7 - n][((crc >> (8 * n)) ^ static_cast<uint8_t>(bytes[n])) & 0xff];
    crc = next;
  }
  for (char c : bytes) crc = kTable[(crc ^ static_cast<uint8_t>(c)) & 0xff] ^ (crc >> 8);
  return ~crc;
}

std::string ChecksumText(std::string_view bytes) {
  return absl::StrCat(absl::Hex(Checksum(bytes), absl::kZeroPad16));
}

// A CRC is linear: two checksums differ by the changed bits, shifted through the register once for
// each byte from there to the end. So the difference is shifted back until it fits into a byte.
std::optional<size_t> FindChangedByte(std::string_view bytes, std::string_view written) {
  uint64_t difference = 0;
  std::from_chars(written.data(), written.data() + written.size(), difference, 16);
  difference ^= Checksum(bytes);
  for (size_t at = bytes.size(); at > 0 && difference != 0; --at) {
    for (int bit = 0; bit < 8; ++bit) {
      difference = (difference >> 63) != 0 ? (difference ^ kPolynomial) << 1 | 1 : difference << 1;
    }
    if (difference <= 0xff) return at - 1;
  }
  return std::nullopt;
}

}  // namespace clusterkit::file
