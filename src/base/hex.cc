#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/strings.h"
#include "clusterkit/types.h"

namespace clusterkit::internal {
namespace {

// The text may come from a damaged file or a peer; a message must stay readable.
constexpr size_t kMaxQuotedBytes = 64;

}  // namespace

std::string BytesToHex(const uint8_t* bytes, size_t size) {
  return absl::BytesToHexString({reinterpret_cast<const char*>(bytes), size});
}

absl::Status HexToBytes(std::string_view hex, std::string_view what, uint8_t* bytes, size_t size) {
  const bool valid =
      hex.size() == size * 2 && std::all_of(hex.begin(), hex.end(), absl::ascii_isxdigit);
  if (!valid) {
    const bool cut = hex.size() > kMaxQuotedBytes;
    return absl::InvalidArgumentError(
        absl::StrCat(Av(what), ": \"", absl::CHexEscape(Av(hex.substr(0, kMaxQuotedBytes))),
                     cut ? "\"..." : "\"", " is not ", size * 2, " hex digits"));
  }
  // Debian's Abseil has only the HexStringToBytes() that later ones deprecate.
  for (size_t i = 0; i < size; ++i) std::from_chars(&hex[2 * i], &hex[2 * i] + 2, bytes[i], 16);
  return absl::OkStatus();
}

}  // namespace clusterkit::internal
