// Reads the bytes of a configuration file.

#include <cerrno>
#include <cstring>
#include <fstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "kvserver/server/config.h"

namespace kv {

bool ReadConfigFile(const std::string& path, std::string* text, ConfigError* error) {
  const auto fail = [error](const auto&... parts) {
    *error = {0, "", absl::StrCat("Fatal error, ", parts...)};
    return false;
  };
  // Reading stops just beyond the limit, because the file may be a device without an end.
  std::string bytes(kMaxConfigBytes + 1, '\0');
  std::ifstream file(path, std::ios::binary);
  if (!file || file.read(bytes.data(), std::ssize(bytes)).bad()) {
    return fail("can't open config file '", path, "': ", std::strerror(errno));
  }
  bytes.resize(static_cast<size_t>(file.gcount()));
  if (bytes.size() > kMaxConfigBytes) {
    return fail("the config file '", path, "' is larger than ", kMaxConfigBytes >> 20,
                " MiB: is it the right file?");
  }
  // CR alone ends no line, so a comment would swallow the directives behind it.
  if (bytes.contains('\0') || absl::StrReplaceAll(bytes, {{"\r\n", ""}}).contains('\r')) {
    return fail("the config file '", path,
                "' is not plain text: save it as UTF-8, with LF or CRLF at the ends of its lines");
  }
  *text = bytes;
  return true;
}

}  // namespace kv
