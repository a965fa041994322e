#include "server/disk_threads.h"

#include <mutex>
#include <utility>

namespace clusterkit {

DiskThreads::~DiskThreads() {
  {
    const std::lock_guard lock(mutex_);
    ending_ = true;
  }
  wake_.notify_all();
  for (std::thread& thread : threads_) thread.join();
}

void DiskThreads::Run(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then) {
  std::unique_lock lock(mutex_);
  jobs_.push_back({std::move(work), std::move(then)});
  const bool short_of_threads = jobs_.size() > idle_ && threads_.size() < most_;
  lock.unlock();
  if (short_of_threads) threads_.emplace_back([this] { Work(); });
  wake_.notify_one();
}

void DiskThreads::Work() {
  std::unique_lock lock(mutex_);
  ++idle_;
  while (true) {
    wake_.wait(lock, [this] { return ending_ || !jobs_.empty(); });
    --idle_;
    if (jobs_.empty()) return;
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    job.work();
    // `then` may bring the next job, which should find this thread and its warm caches.
    lock.lock();
    ++idle_;
    lock.unlock();
    // What the work holds is destroyed on the loop's thread.
    loop_.Post([job = std::move(job)]() mutable { job.then(); });
    lock.lock();
  }
}

}  // namespace clusterkit
