// A client's request, from its arrival to its execution.

#ifndef CLUSTERKIT_SRC_SERVICE_REQUESTS_REQUEST_H_
#define CLUSTERKIT_SRC_SERVICE_REQUESTS_REQUEST_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/container/btree_map.h"
#include "base/check.h"
#include "clusterkit/service/service.h"
#include "service/requests/callback.h"
#include "service/storage/record.h"
#include "service/wall_time.h"

namespace clusterkit {

// The requests of one connection that have no answer yet, and whether the client still wants each.
//
// ClientGateway changes this, and shards look at it through Caller. Shards may look from other
// threads, but only while the gateway's thread waits for them.
class OpenRequests {
 public:
  // A number may be open twice: a repeat can arrive before the first attempt is answered.
  void Open(uint64_t number) { ++by_number_[number].attempts; }
  // Returns whether the request was cancelled. REQUIRES: the number is open.
  bool Close(uint64_t number) {
    const auto found = by_number_.find(number);
    CLUSTERKIT_CHECK(found != by_number_.end());
    const bool cancelled = found->second.cancelled;
    if (--found->second.attempts == 0) by_number_.erase(found);
    return cancelled;
  }
  // Ignores a number that is not open, since its answer may be on its way.
  void Cancel(uint64_t number) {
    if (const auto found = by_number_.find(number); found != by_number_.end())
      found->second.cancelled = true;
  }
  void OnConnectionEnd() { ended_ = true; }
  bool ended() const { return ended_; }
  bool IsCancelled(uint64_t number) const {
    const auto found = by_number_.find(number);
    return found != by_number_.end() && found->second.cancelled;
  }

 private:
  struct Entry {
    size_t attempts = 0;
    bool cancelled = false;
  };

  absl::btree_map<uint64_t, Entry> by_number_;
  bool ended_ = false;
};

// Who waits for the answer to a request.
struct Caller {
  bool HasCancelled() const { return open != nullptr && open->IsCancelled(number); }
  bool HasGone() const { return open != nullptr && open->ended(); }

  std::shared_ptr<const OpenRequests> open = nullptr;  // Null: the program itself.
  uint64_t number = 0;
};

// The three kinds of read that only clients make. See client.proto.
struct WaitingRead {
  std::string until_not;
  Instant until;
  // Replaces the request's callback while the read waits, so that many reads share one answer.
  std::function<void(const Outcome&)> done;
  Callback on_waiting;  // Is called with an empty outcome when the read begins to wait.
};
struct ReplicaRead {
  absl::Duration max_age;  // At the arrival of the request.
};
struct PageRead {
  size_t max_bytes = 0;  // Unless one answer alone is longer.
};
using SpecialRead = std::variant<WaitingRead, ReplicaRead, PageRead>;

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

  // A request that has waited for its shard gets no new patience there.
  void BeginWait(Instant now, absl::Duration patience) {
    if (!has_deadline) until = std::min(until, now + patience);
  }
  // Whether the request is not to be begun any more. One without a deadline waits for `grace`
  // beyond `until`, and outlasts its connection.
  bool IsOver(Instant now, absl::Duration grace = absl::ZeroDuration()) const {
    if (caller.HasCancelled()) return true;
    return has_deadline ? until <= now || caller.HasGone() : until <= now - grace;
  }

  // Makes this a write that counts once, and gives it its callback.
  void CountOnce(const RequestId& name, absl::AnyInvocable<void(Receipt)> then) {
    id = {name.client, name.number, name.answered_below, MicrosOf(name.since)};
    struct Waiting {
      absl::AnyInvocable<void(Receipt)> done;
      std::optional<absl::Time> use_since = std::nullopt;
    };
    auto waiting = std::make_unique<Waiting>(Waiting{std::move(then)});
    use_since = &waiting->use_since;
    done.done = [waiting = std::move(waiting)](Outcome outcome) {
      waiting->done({std::move(outcome), waiting->use_since});
    };
  }

  bool write;
  SlotId slot;
  std::string data;
  Safety safety;
  Callback done;
  Instant until = Instant::InfiniteFuture();
  bool has_deadline = false;  // The client has set `until`, and the node's patience does not apply.
  Caller caller;
  // Of Service::WriteOnce, and where Receipt::use_since goes. `done` owns that place.
  RequestKey id = {};
  std::optional<absl::Time>* use_since = nullptr;
  // Of Service::Snapshot: where the pieces go. `done` owns that place.
  StateMachine::Pieces* pieces = nullptr;
  std::unique_ptr<SpecialRead> kind;  // Mostly null.
};

// The public headers know a Request by this name.
struct ClientRequest : Request {
  using Request::Request;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REQUESTS_REQUEST_H_
