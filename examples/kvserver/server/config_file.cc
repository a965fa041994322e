// Reads the bytes of a configuration file.

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "kvserver/server/config.h"

namespace kv {
namespace {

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
  // CR alone ends no line, so a comment would swallow the directives behind it.
  if (bytes.contains('\0') || absl::StrReplaceAll(bytes, {{"\r\n", ""}}).contains('\r')) {
    return fail("the config file '", path,
                "' is not plain text: save it as UTF-8, with LF or CRLF at the ends of its lines");
  }
  *text = std::move(bytes);
  return true;
}

}  // namespace kv
