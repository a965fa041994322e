// The text of a configuration file, however an editor has saved it.

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvserver/server/config.h"

namespace kv {
namespace {

constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";
constexpr std::string_view kUtf16LittleMark = "\xff\xfe";
constexpr std::string_view kUtf16BigMark = "\xfe\xff";

// Stops a little beyond the limit: the file may be a device without an end. False: see errno.
bool ReadLimited(const std::string& path, std::string& bytes) {
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false;
  std::array<char, size_t{64} << 10> buffer;
  ssize_t got = 1;
  while (got != 0 && bytes.size() <= kMaxConfigBytes) {
    got = read(fd, buffer.data(), buffer.size());
    if (got < 0 && errno != EINTR) break;
    if (got > 0) bytes.append(buffer.data(), static_cast<size_t>(got));
  }
  const int cause = errno;
  close(fd);
  errno = cause;
  return got >= 0;
}

void AppendUtf8(uint32_t code, std::string& out) {
  constexpr std::array<uint32_t, 4> kLeads = {0x00, 0xc0, 0xe0, 0xf0};
  size_t more = 0;
  for (const uint32_t from : {0x80U, 0x800U, 0x10000U}) more += code >= from ? 1 : 0;
  out += static_cast<char>(kLeads[more] | code >> (6 * more));
  while (more-- > 0) out += static_cast<char>(0x80 | (code >> (6 * more) & 0x3f));
}

// Nothing if it is malformed.
std::optional<std::string> FromUtf16(std::string_view bytes, bool big_endian) {
  if (bytes.size() % 2 != 0) return std::nullopt;
  std::string text;
  uint32_t high = 0;  // The first half of a surrogate pair.
  for (size_t i = 0; i < bytes.size(); i += 2) {
    const uint32_t first = static_cast<uint8_t>(bytes[i]);
    const uint32_t second = static_cast<uint8_t>(bytes[i + 1]);
    const uint32_t unit = big_endian ? first << 8 | second : second << 8 | first;
    const bool low = (unit & 0xfc00) == 0xdc00;
    if (low != (high != 0)) return std::nullopt;
    if (low) {
      AppendUtf8(0x10000 + ((std::exchange(high, 0) & 0x3ff) << 10 | (unit & 0x3ff)), text);
    } else if ((unit & 0xfc00) == 0xd800) {
      high = unit;
    } else {
      AppendUtf8(unit, text);
    }
  }
  if (high != 0) return std::nullopt;
  return text;
}

// As UTF-8 without a byte order mark; nothing if it is no text.
std::optional<std::string> DecodeConfig(std::string bytes) {
  const bool big_endian = bytes.starts_with(kUtf16BigMark);
  std::optional<std::string> text;
  if (big_endian || bytes.starts_with(kUtf16LittleMark)) {
    text = FromUtf16(bytes, big_endian);
  } else {
    text = std::move(bytes);
  }
  if (!text.has_value() || text->find('\0') != std::string::npos) return std::nullopt;
  if (text->starts_with(kUtf8Mark)) text->erase(0, kUtf8Mark.size());
  // With CR alone the whole file would be one line, and behind a '#' without any effect.
  if (text->find('\n') == std::string::npos) std::replace(text->begin(), text->end(), '\r', '\n');
  return text;
}

}  // namespace

bool ReadConfigFile(const std::string& path, std::string* text, ConfigError* error) {
  const auto fail = [error](const auto&... parts) {
    *error = {0, "", absl::StrCat("Fatal error, ", parts...)};
    return false;
  };
  std::string bytes;
  if (!ReadLimited(path, bytes)) {
    return fail("can't open config file '", path, "': ", std::strerror(errno));
  }
  if (bytes.size() > kMaxConfigBytes) {
    return fail("the config file '", path, "' is larger than ", kMaxConfigBytes >> 20,
                " MiB: is it the right file?");
  }
  std::optional<std::string> decoded = DecodeConfig(std::move(bytes));
  if (!decoded.has_value()) {
    return fail("the config file '", path,
                "' is binary, or UTF-16 without a byte order mark: save it as UTF-8");
  }
  *text = *std::move(decoded);
  return true;
}

}  // namespace kv
