#include "adapters/uv/blocking_threads.h"

#include <mutex>
#include <utility>

namespace clusterkit::uv {

BlockingThreads::~BlockingThreads() {
  {
    const std::lock_guard lock(mutex_);
    ending_ = true;
  }
  wake_.notify_all();
  for (os::Thread& thread : threads_) thread.Join();
}

void BlockingThreads::Run(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then) {
  std::unique_lock lock(mutex_);
  if (jobs_.size() >= idle_ && threads_.size() < most_ &&
      !threads_.emplace_back().Start("ck-disk", [this] { Work(); }).ok()) {
    threads_.pop_back();
  }
  if (threads_.empty()) {
    lock.unlock();
    work();
    return Finish({std::move(work), std::move(then)});
  }
  jobs_.push_back({std::move(work), std::move(then)});
  lock.unlock();
  wake_.notify_one();
}

// What the work holds is destroyed on the loop's thread.
void BlockingThreads::Finish(Job job) {
  post_([job = std::move(job)]() mutable { job.then(); });
}

void BlockingThreads::Work() {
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
    Finish(std::move(job));
    lock.lock();
  }
}

}  // namespace clusterkit::uv
