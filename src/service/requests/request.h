// A client's request, from its arrival to its execution.

#ifndef CLUSTERKIT_SRC_SERVICE_REQUESTS_REQUEST_H_
#define CLUSTERKIT_SRC_SERVICE_REQUESTS_REQUEST_H_

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "clusterkit/service/service.h"
#include "service/copy/record.h"
#include "service/requests/callback.h"

namespace clusterkit {

// The three kinds of read that only clients make. See client.proto.
struct WaitingRead {
  std::string until_not;
  Instant until;
  std::weak_ptr<const void> caller;  // Expired: nobody wants the answer any more.
  // Replaces the request's callback while the read waits, so that many reads share one answer.
  std::function<void(const Outcome&)> done;
};
struct ReplicaRead {
  absl::Duration max_age;  // At the arrival of the request.
};
struct PageRead {
  size_t max_bytes = 0;  // Unless one answer alone is longer.
};
using SpecialRead = std::variant<WaitingRead, ReplicaRead, PageRead>;

struct Service::ClientRead {
  SlotId slot;
  std::string query;
  SpecialRead kind;
  Done done;
};

struct Request {
  // An aggregate would be zeroed as a whole first, which is slow for its size.
  Request(bool writes, SlotId of, std::string&& bytes, Safety how, Service::Done&& then,
          ServiceReport::Requests* counts)
      : write(writes), slot(of), data(std::move(bytes)), safety(how) {
    done.done = std::move(then);
    done.counts = counts;
  }

  template <typename Kind>
  Kind* As() const {
    return std::get_if<Kind>(kind.get());
  }

  // Thousands of reads that wait may come at once, and leave half of each queue to the others.
  size_t ShareOf(size_t limit) const {
    return As<WaitingRead>() != nullptr ? limit - limit / 2 : limit;
  }

  // A request that has waited for its shard gets no new patience there, but for overload.
  void BeginWait(Instant now, absl::Duration patience) { until = std::min(until, now + patience); }

  bool write;
  SlotId slot;
  std::string data;
  Safety safety;
  Callback done;
  Instant until = Instant::InfiniteFuture();
  // Of Service::WriteOnce, and where Receipt::use_since goes. `done` owns that place.
  RequestKey id = {};
  std::optional<absl::Time>* use_since = nullptr;
  // Of Service::Snapshot: where the pieces go. `done` owns that place.
  StateMachine::Pieces* pieces = nullptr;
  std::unique_ptr<SpecialRead> kind;  // Mostly null.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REQUESTS_REQUEST_H_
