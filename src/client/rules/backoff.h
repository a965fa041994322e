// How long a client waits before it tries something again.

#ifndef CLUSTERKIT_CLIENT_RULES_BACKOFF_H_
#define CLUSTERKIT_CLIENT_RULES_BACKOFF_H_

#include <algorithm>

#include "absl/time/time.h"
#include "clusterkit/random.h"
#include "clusterkit/time.h"

namespace clusterkit::client {

// Each pause is a share of the time that the trouble has lasted. So pauses grow exponentially, and
// yet lengthen an outage by a quarter at most. The jitter keeps clients from coming in waves.
class Backoff {
 public:
  static constexpr absl::Duration kShortest = absl::Milliseconds(10);
  static constexpr absl::Duration kLongest = absl::Milliseconds(500);

  Instant Next(Instant now, Rng& rng) {
    since_ = std::min(since_, now);
    const absl::Duration pause = std::clamp((now - since_) / 4, kShortest, kLongest);
    return now + rng.Between(pause / 2, pause);
  }
  void Reset() { since_ = Instant::InfiniteFuture(); }

 private:
  Instant since_ = Instant::InfiniteFuture();
};

}  // namespace clusterkit::client

#endif  // CLUSTERKIT_CLIENT_RULES_BACKOFF_H_
