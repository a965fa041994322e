// A client's request, from its arrival to its execution.

#ifndef CLUSTERKIT_SRC_SERVICE_REQUESTS_REQUEST_H_
#define CLUSTERKIT_SRC_SERVICE_REQUESTS_REQUEST_H_

#include <optional>
#include <string>
#include <utility>

#include "clusterkit/service/service.h"
#include "service/copy/record.h"
#include "service/requests/callback.h"

namespace clusterkit {

struct Request {
  // An aggregate would be zeroed as a whole first, which is slow for its size.
  Request(bool writes, SlotId of, std::string&& bytes, Safety how, Service::Done&& then,
          ServiceReport::Requests* counts)
      : write(writes), slot(of), data(std::move(bytes)), safety(how) {
    done.done = std::move(then);
    done.counts = counts;
  }

  bool write;
  SlotId slot;
  std::string data;
  Safety safety;
  Callback done;
  Instant until;
  // Of Service::WriteOnce, and where Receipt::use_since goes. `done` owns that place.
  RequestKey id = {};
  std::optional<absl::Time>* use_since = nullptr;
  // Of Service::Snapshot: where the pieces go. `done` owns that place.
  StateMachine::Pieces* pieces = nullptr;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REQUESTS_REQUEST_H_
