// The flags of a Server and of a Group: their names, their help, and what they set.

#ifndef CLUSTERKIT_PROCESS_FLAGS_H_
#define CLUSTERKIT_PROCESS_FLAGS_H_

#include <span>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "clusterkit/server/group.h"

namespace clusterkit {

struct Flag {
  absl::string_view name;
  absl::string_view value;  // What --help shows after the "=". Empty for a switch.
  // What --help says, in lines of 72 columns. Empty: that kind of program has no use for the flag.
  absl::string_view for_service, for_group;
  // A switch is given "on" or "off". The message of an error goes on from the name of the flag.
  absl::Status (*take)(absl::string_view value, Group::Options& options);
};

// In the order of --help.
std::span<const Flag> ServerFlags();

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_FLAGS_H_
