#include "ctl/input.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "ctl/flags.h"

namespace clusterkit::ctl {

absl::StatusOr<std::string> ReadInput(size_t most) {
  const std::string path = flags().file;
  const auto failure = [&](int error) {
    return absl::FailedPreconditionError(absl::StrCat("cannot read ",
                                                      path == "-" ? "standard input" : path, ": ",
                                                      std::generic_category().message(error)));
  };
  std::FILE* const file = path == "-" ? stdin : std::fopen(path.c_str(), "rb");
  if (file == nullptr) return failure(errno);
  std::string bytes;
  std::array<char, 16384> piece{};
  while (const size_t size =
             std::fread(piece.data(), 1, std::min(piece.size(), most + 1 - bytes.size()), file))
    bytes.append(piece.data(), size);
  const int error = std::ferror(file) != 0 ? errno : 0;
  if (file != stdin) std::fclose(file);
  if (error != 0) return failure(error);
  return bytes;
}

}  // namespace clusterkit::ctl
