// The requests of one connection that have no answer yet, and whether the client still wants each.

#ifndef CLUSTERKIT_SRC_SERVICE_REQUESTS_OPEN_REQUESTS_H_
#define CLUSTERKIT_SRC_SERVICE_REQUESTS_OPEN_REQUESTS_H_

#include <cstddef>
#include <cstdint>
#include <memory>

#include "absl/container/btree_map.h"
#include "base/check.h"

namespace clusterkit {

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

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REQUESTS_OPEN_REQUESTS_H_
