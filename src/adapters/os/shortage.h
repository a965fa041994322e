// Words for what the system has too little of.

#ifndef CLUSTERKIT_ADAPTERS_OS_SHORTAGE_H_
#define CLUSTERKIT_ADAPTERS_OS_SHORTAGE_H_

#include <cerrno>
#include <string>
#include <system_error>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace clusterkit::os {

// The end of a message about an error number. Empty unless descriptors have run out.
inline const char* WayOut(int error) {
  if (error == EMFILE) return "; close some files of this process, or raise `ulimit -n`";
  return error == ENFILE ? "; close some files on this machine, or raise fs.file-max" : "";
}

inline std::string ErrorText(int error) {
  return std::generic_category().message(error) + WayOut(error);
}

inline absl::Status CannotMake(const char* what, int error) {
  return absl::ResourceExhaustedError(absl::StrCat("cannot make ", what, ": ", ErrorText(error)));
}

inline absl::Status NoThread(const std::string& cause) {
  return absl::ResourceExhaustedError(
      absl::StrCat("cannot start a thread: ", cause,
                   "; end some threads, or raise `ulimit -u` or the container's limit of tasks"));
}

}  // namespace clusterkit::os

#endif  // CLUSTERKIT_ADAPTERS_OS_SHORTAGE_H_
