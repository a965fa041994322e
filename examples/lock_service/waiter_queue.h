// The callers that wait for one lock, in the order of their arrival.
//
// A waiter renews nothing while all goes well. When a lease runs out, other callers may have died
// too, so the queue calls the roll: the lease of each waiter begins to run, until that waiter joins
// again. So dead waiters run out side by side, and not one after the other.

#ifndef CLUSTERKIT_EXAMPLES_LOCK_SERVICE_WAITER_QUEUE_H_
#define CLUSTERKIT_EXAMPLES_LOCK_SERVICE_WAITER_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace lock_service {

// All times are milliseconds, and `now` is the time of the log entry.
class WaiterQueue {
 public:
  // Each write of a lock rewrites its queue, and reruns the query of each waiter.
  static constexpr size_t kMaxWaiters = 500;
  static constexpr size_t kMaxHolderBytes = 255;

  struct Turn {
    std::string holder;
    int64_t end = 0;  // Of its lease.
  };
  enum class Place { kNone, kWaits, kCalled };

  WaiterQueue() = default;
  // `text` is from Encode().
  explicit WaiterQueue(std::string_view text);
  std::string Encode() const;
  // Does not decode the other waiters, since each of them asks this after each write.
  static Place PlaceIn(std::string_view text, std::string_view holder);

  // Appends a waiter, or confirms the place that it has. `holder` has no white space.
  // False: the queue is full, or `holder` is too long.
  bool Join(std::string_view holder, int64_t lease, int64_t now);
  void Leave(std::string_view holder);
  void CallRoll(int64_t now);
  // Removes the waiters that have missed a roll call, and then the first of the others.
  std::optional<Turn> Pop(int64_t now);

 private:
  struct Waiter {
    std::string holder;
    int64_t lease = 0;
    int64_t end = 0;  // Zero unless it owes an answer to a roll call.
  };

  void DropDead(int64_t now);

  std::vector<Waiter> waiters_;
  int64_t called_at_ = 0;
};

}  // namespace lock_service

#endif  // CLUSTERKIT_EXAMPLES_LOCK_SERVICE_WAITER_QUEUE_H_
