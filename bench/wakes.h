// How soon waiters hear of a write, measured in the same way for each system.

#ifndef CLUSTERKIT_BENCH_WAKES_H_
#define CLUSTERKIT_BENCH_WAKES_H_

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <iostream>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"

namespace clusterkit::bench {

// Thread-safe.
class Wakes {
 public:
  // Waiters share the keys in turn.
  Wakes(int waiters, int keys) : waiters_(waiters), keys_(keys) {}

  std::string KeyOf(int waiter) const { return absl::StrCat("wait", waiter % keys_); }
  void OnAcknowledged() { Note(acknowledged_); }
  void OnWoken() { Note(woken_); }

  // `write` begins a write. Prints the median microseconds until the last waiter of its key has
  // heard: from the acknowledgement, and from the beginning of the write. False: one never has.
  bool RunAndPrint(
      const std::function<void(const std::string& key, const std::string& value)>& write) {
    const int crowd = waiters_ / keys_;
    std::vector<int64_t> after_answer, after_start;
    for (int round = 0; round < (crowd > 1 ? 9 : 301); ++round) {
      std::this_thread::sleep_for(std::chrono::milliseconds(crowd > 1 || round == 0 ? 1000 : 5));
      std::unique_lock lock(mutex_);
      acknowledged_ = woken_ = {};
      lock.unlock();
      const Clock::time_point began = Clock::now();
      write(KeyOf(round), absl::StrCat(began.time_since_epoch().count()));
      lock.lock();
      if (!heard_.wait_for(lock, std::chrono::seconds(30), [this] { return AllHaveHeard(); }))
        return false;
      after_answer.push_back((woken_.last - acknowledged_.last) / std::chrono::microseconds(1));
      after_start.push_back((woken_.last - began) / std::chrono::microseconds(1));
    }
    for (std::vector<int64_t>* times : {&after_answer, &after_start}) {
      std::ranges::sort(*times);
      std::cout << (*times)[times->size() / 2] << " ";
    }
    std::cout << std::endl;
    return true;
  }

 private:
  using Clock = std::chrono::steady_clock;
  struct Events {
    int count = 0;
    Clock::time_point last = {};
  };

  bool AllHaveHeard() const { return acknowledged_.count > 0 && woken_.count >= waiters_ / keys_; }
  void Note(Events& events) {
    const Clock::time_point now = Clock::now();
    const std::lock_guard lock(mutex_);
    events = {events.count + 1, now};
    if (AllHaveHeard()) heard_.notify_one();
  }

  const int waiters_, keys_;
  std::mutex mutex_;
  std::condition_variable heard_;
  Events acknowledged_, woken_;
};

}  // namespace clusterkit::bench

#endif  // CLUSTERKIT_BENCH_WAKES_H_
