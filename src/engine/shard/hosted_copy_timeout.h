// For how long a hosted copy that advances may keep a safe write waiting.

#ifndef CLUSTERKIT_SRC_ENGINE_SHARD_HOSTED_COPY_TIMEOUT_H_
#define CLUSTERKIT_SRC_ENGINE_SHARD_HOSTED_COPY_TIMEOUT_H_

#include "absl/time/time.h"
#include "clusterkit/options.h"

namespace clusterkit {

// A short node timeout is for finding silent nodes. Under overload, healthy copies take longer.
inline absl::Duration HostedCopyTimeout(const Options& options) {
  return options.copy_timeout.value_or(kLongestRound);
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_ENGINE_SHARD_HOSTED_COPY_TIMEOUT_H_
