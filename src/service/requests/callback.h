// The callback of a request, and where its outcome is counted.

#ifndef CLUSTERKIT_SRC_SERVICE_REQUESTS_CALLBACK_H_
#define CLUSTERKIT_SRC_SERVICE_REQUESTS_CALLBACK_H_

#include <algorithm>
#include <cstdint>
#include <utility>

#include "clusterkit/service/report.h"
#include "clusterkit/service/service.h"

namespace clusterkit {

// A function around the program's would cost each request an allocation.
struct Callback {
  Service::Done done;
  ServiceReport::Requests* counts = nullptr;  // Outlives the call. Null: nothing is counted.
  Instant begun = {};

  // Returns the latency in nanoseconds.
  int64_t Count(Outcome::Kind kind, Instant now) const {
    if (counts == nullptr) return 0;
    ++counts->outcomes[kind];
    const int64_t took = std::max<int64_t>(absl::ToInt64Nanoseconds(now - begun), 0);
    if (kind == Outcome::Kind::kDone) counts->latency.Add(static_cast<uint64_t>(took));
    return took;
  }
  void operator()(Outcome&& outcome, Instant now) {
    Count(outcome.kind, now);
    done(std::move(outcome));
  }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REQUESTS_CALLBACK_H_
