// For LD_PRELOAD: counts allocations, copies of the benchmark's values, sends and syncs. All
// processes add to four numbers of 64 bits in the file that the variable CALL_COUNTS names.
//
// The headers that declare the replaced functions are left out, because their declarations differ
// between versions of the C library.

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/types.h>

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "value_mark.h"

// NOLINTBEGIN: the C library has chosen these names.
extern "C" void* __libc_malloc(size_t bytes) noexcept;
extern "C" char* getenv(const char* name) noexcept;
// NOLINTEND

namespace {

struct Counts {
  std::atomic<int64_t> allocations, copies, sends, syncs;
};
constinit Counts before_start;
constinit Counts* counts = &before_start;

[[gnu::constructor]] void ShareCounts() {
  const char* const path = getenv("CALL_COUNTS");
  if (path == nullptr) return;
  void* const shared = mmap(nullptr, sizeof(Counts), PROT_READ | PROT_WRITE, MAP_SHARED,
                            open(path, O_RDWR | O_CLOEXEC), 0);
  if (shared != MAP_FAILED) counts = static_cast<Counts*>(shared);
}

template <typename Function>
Function* Original(const char* name) {
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
}

void* Copy(void* to, const void* from, size_t size) {
  using clusterkit::bench::kValueMark;
  static auto* const original = Original<void*(void*, const void*, size_t)>("memmove");
  const std::string_view bytes(static_cast<const char*>(from), size);
  for (size_t at = 0; (at = bytes.find(kValueMark, at)) != std::string_view::npos; ++at)
    ++counts->copies;
  return original(to, from, size);
}

}  // namespace

// NOLINTBEGIN: as above.
extern "C" {
void* malloc(size_t bytes) noexcept { return ++counts->allocations, __libc_malloc(bytes); }
void* memcpy(void* to, const void* from, size_t size) noexcept { return Copy(to, from, size); }
void* memmove(void* to, const void* from, size_t size) noexcept { return Copy(to, from, size); }
ssize_t writev(int fd, const void* parts, int count) {
  static auto* const original = Original<ssize_t(int, const void*, int)>("writev");
  return ++counts->sends, original(fd, parts, count);
}
int fdatasync(int fd) {
  static auto* const original = Original<int(int)>("fdatasync");
  return ++counts->syncs, original(fd);
}
}
// NOLINTEND
