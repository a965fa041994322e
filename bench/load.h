// The load of the benchmarks, the same for each system: random values of 256 bytes under 100,000
// keys, or under as many as the variable LOAD_KEYS says.

#ifndef CLUSTERKIT_BENCH_LOAD_H_
#define CLUSTERKIT_BENCH_LOAD_H_

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <future>
#include <iostream>
#include <mutex>
#include <random>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "value_mark.h"

namespace clusterkit::bench {

// No store can compress these values. They hold no line feed. Thread-safe.
inline std::string_view NextValue() {
  constexpr size_t kBytes = 256, kValues = 8191;
  static const std::string* const pool = [] {
    auto* bytes = new std::string(kBytes * kValues, ' ');
    std::ranges::generate(*bytes, std::minstd_rand(1));
    std::ranges::replace(*bytes, '\n', ' ');
    for (size_t at = 0; at < bytes->size(); at += kBytes)
      bytes->replace(at, kValueMark.size(), kValueMark);
    return bytes;
  }();
  static std::atomic<size_t> next = 0;
  return std::string_view(*pool).substr(next++ % kValues * kBytes, kBytes);
}

class Keys {
 public:
  Keys() {
    if (const char* count = std::getenv("LOAD_KEYS")) count_ = std::max(std::stoi(count), 1);
  }
  std::string Next() { return absl::StrCat("key", random_() % count_); }

 private:
  int count_ = 100'000;
  std::minstd_rand random_{1};
};

// Thread-safe.
class Load {
 public:
  using Clock = std::chrono::steady_clock;
  // Begins a call, at whose end OnEnd() is called with `began`.
  using Call = std::function<void(Load&, const std::string& key, Clock::time_point began)>;

  Load(int seconds, Call call)
      : until_(began_ + std::chrono::seconds(seconds)), call_(std::move(call)) {}

  // Keeps so many calls in flight. `report` gets: calls a second, the median and the 99th
  // percentile of their latency in microseconds, the longest in milliseconds, and the number that
  // failed.
  void Start(int in_flight, std::function<void(std::string)> report) {
    report_ = std::move(report);
    open_ = in_flight;
    for (int i = 0; i < in_flight; ++i) Begin(Clock::now());
  }

  // For a program's main(). With "N" as `how` it is Start(). With "N/s" it begins so many calls a
  // second, and prints for each when it began and how long it took, in seconds of the monotonic
  // clock. A call that fails, or is still open five seconds after the last one, takes "inf".
  void RunAndPrint(const std::string& how) {
    if (how.ends_with("/s")) return Pace(std::max(std::stoi(how), 1));
    std::promise<std::string> summary;
    Start(std::max(std::stoi(how), 1),
          [&](std::string text) { summary.set_value(std::move(text)); });
    std::cout << summary.get_future().get() << std::endl;
  }

  void OnEnd(bool done, Clock::time_point began) {
    const Clock::time_point now = Clock::now();
    std::unique_lock lock(mutex_);
    if (!report_) {
      if (done) ended_.emplace_back(began, now);
      return;
    }
    if (done) micros_.push_back((now - began) / std::chrono::microseconds(1));
    failed_ += done ? 0 : 1;
    const bool again = done && now < until_, last = !again && --open_ == 0;
    lock.unlock();
    if (again) Begin(now);
    if (last) report_(Summary(now));
  }

 private:
  static double Seconds(Clock::duration span) {
    return std::chrono::duration<double>(span).count();
  }

  void Begin(Clock::time_point now) {
    std::unique_lock lock(mutex_);
    const std::string key = keys_.Next();
    lock.unlock();
    call_(*this, key, now);
  }

  void Pace(int per_second) {
    std::vector<Clock::time_point> begun;
    for (Clock::time_point at = began_; at < until_;
         at += Clock::duration(std::chrono::seconds(1)) / per_second) {
      std::this_thread::sleep_until(at);
      Begin(begun.emplace_back(Clock::now()));
    }
    std::this_thread::sleep_for(std::chrono::seconds(5));
    const std::lock_guard lock(mutex_);
    std::ranges::sort(ended_);
    auto end = ended_.begin();
    for (const Clock::time_point began : begun) {
      const bool done = end != ended_.end() && end->first == began;
      std::cout << std::to_string(Seconds(began.time_since_epoch())) << " "
                << (done ? std::to_string(Seconds(end++->second - began)) : "inf") << "\n";
    }
    std::cout.flush();
  }

  std::string Summary(Clock::time_point now) {
    if (micros_.empty()) return "no call was done";
    std::ranges::sort(micros_);
    return absl::StrCat(static_cast<int64_t>(micros_.size() / Seconds(now - began_)), " ",
                        micros_[micros_.size() / 2], " ", micros_[micros_.size() * 99 / 100], " ",
                        micros_.back() / 1000, " ", failed_);
  }

  const Clock::time_point began_ = Clock::now();
  const Clock::time_point until_;
  const Call call_;
  std::function<void(std::string)> report_;
  std::mutex mutex_;
  Keys keys_;
  std::vector<int64_t> micros_;
  std::vector<std::pair<Clock::time_point, Clock::time_point>> ended_;
  int open_ = 0, failed_ = 0;
};

}  // namespace clusterkit::bench

#endif  // CLUSTERKIT_BENCH_LOAD_H_
