// A key or a value that an operator gives in a file, or on standard input.

#ifndef CLUSTERKIT_SRC_CTL_INPUT_H_
#define CLUSTERKIT_SRC_CTL_INPUT_H_

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"

namespace clusterkit::ctl {

// The bytes of --file, where "-" is standard input. It stops after `most` + 1 of them, so that the
// caller can tell an input that is too long, or endless. FailedPrecondition: it cannot be read.
absl::StatusOr<std::string> ReadInput(size_t most);

}  // namespace clusterkit::ctl

#endif  // CLUSTERKIT_SRC_CTL_INPUT_H_
