// A key or a value that an operator gives in a file, or on standard input.

#ifndef CLUSTERKIT_TOOLS_CTL_INPUT_H_
#define CLUSTERKIT_TOOLS_CTL_INPUT_H_

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"

namespace clusterkit::ctl {

// The bytes of --file, where "-" is standard input. Returns `too_long` if there are more than
// `most`, and FailedPrecondition if they cannot be read.
absl::StatusOr<std::string> ReadInput(size_t most, const absl::Status& too_long);

}  // namespace clusterkit::ctl

#endif  // CLUSTERKIT_TOOLS_CTL_INPUT_H_
