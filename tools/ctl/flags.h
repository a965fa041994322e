// The options of clusterkit-ctl. main.cc describes them, and sets them before a command runs.

#ifndef CLUSTERKIT_TOOLS_CTL_FLAGS_H_
#define CLUSTERKIT_TOOLS_CTL_FLAGS_H_

#include <string>

#include "absl/time/time.h"

namespace clusterkit::ctl {

// An empty text and a zero mean that the option was not given.
struct Flags {
  bool yes = false, json = false, dry_run = false;
  int expect = 0;
  absl::Duration timeout;
  std::string without, file, if_version;
  std::string pem, ca, certificate, key, peer_name;
};

inline Flags& flags() {
  static Flags given;
  return given;
}

}  // namespace clusterkit::ctl

#endif  // CLUSTERKIT_TOOLS_CTL_FLAGS_H_
