#include "server/apply_threads.h"

#include <algorithm>
#include <mutex>

namespace clusterkit {

ApplyThreads::~ApplyThreads() {
  {
    const std::lock_guard lock(mutex_);
    ending_ = true;
  }
  begin_.notify_all();
  for (os::Thread& helper : helpers_) helper.Join();
}

void ApplyThreads::Run(size_t count, absl::FunctionRef<void(size_t)> job) {
  const size_t threads = std::min(count, most_);
  while (helpers_.size() + 1 < threads) {
    if (helpers_.emplace_back().Start("ck-apply", [this] { Help(); }).ok()) continue;
    helpers_.pop_back();
    break;
  }
  std::unique_lock lock(mutex_);
  job_ = &job;
  count_ = count;
  begun_ = ended_ = 0;
  for (size_t woken = 1; woken < threads; ++woken) begin_.notify_one();
  Work(lock);
  end_.wait(lock, [this] { return ended_ == count_; });
  job_ = nullptr;
}

void ApplyThreads::Help() {
  std::unique_lock lock(mutex_);
  while (!ending_) {
    Work(lock);
    begin_.wait(lock, [this] { return ending_ || begun_ < count_; });
  }
}

void ApplyThreads::Work(std::unique_lock<std::mutex>& lock) {
  while (begun_ < count_) {
    const size_t number = begun_++;
    const absl::FunctionRef<void(size_t)> job = *job_;
    lock.unlock();
    job(number);
    lock.lock();
    if (++ended_ == count_) end_.notify_one();
  }
}

}  // namespace clusterkit
