#include "ctl/input.h"

#include <unistd.h>

#include "absl/strings/str_cat.h"
#include "adapters/file/files.h"
#include "ctl/flags.h"

namespace clusterkit::ctl {

absl::StatusOr<std::string> ReadInput(size_t most, const absl::Status& too_long) {
  const std::string& path = flags().file;
  absl::StatusOr<std::string> bytes = path == "-"
                                          ? file::ReadToEnd(STDIN_FILENO, "standard input", most)
                                          : file::ReadFile(path, most);
  if (bytes.ok()) return bytes;
  if (absl::IsDataLoss(bytes.status())) return too_long;
  return absl::FailedPreconditionError(absl::StrCat("cannot ", bytes.status().message()));
}

}  // namespace clusterkit::ctl
