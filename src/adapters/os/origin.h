// Tells the process that has made an object from a forked child, which has only a copy.

#ifndef CLUSTERKIT_ADAPTERS_OS_ORIGIN_H_
#define CLUSTERKIT_ADAPTERS_OS_ORIGIN_H_

#include <pthread.h>

#include <atomic>
#include <cstdint>
#include <memory>

namespace clusterkit::os {

// Each shared library counts forks by itself, so an Origin stays in the library that has made it.
class Origin {
 public:
  Origin() {
    [[maybe_unused]] static const int kCounts = pthread_atfork(nullptr, nullptr, [] { ++forks(); });
  }

  // It makes no system call, and a signal handler may ask.
  bool inherited() const { return forks().load(std::memory_order_relaxed) != forks_; }

 private:
  static std::atomic<uint32_t>& forks() {
    static std::atomic<uint32_t> count = 0;
    return count;
  }

  uint32_t forks_ = forks();
};

// Owns `object`, which a forked child never destroys. Its destructor would wait for threads that
// the child lacks, or act on sockets and files that the parent still uses.
template <typename T>
std::shared_ptr<T> OwnedByThisProcess(T* object) {
  return {object, [origin = Origin()](T* owned) {
            if (!origin.inherited()) delete owned;
          }};
}

}  // namespace clusterkit::os

#endif  // CLUSTERKIT_ADAPTERS_OS_ORIGIN_H_
