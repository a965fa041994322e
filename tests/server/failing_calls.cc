// It includes no header that declares the functions, whose attributes differ between systems.

#include "server/failing_calls.h"

#include <dlfcn.h>

#include <atomic>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace clusterkit::failing {
namespace {

std::atomic<bool> active = false, lasts = false;
std::atomic<int> left = 0, failed_with = 0, mask_changes = 0;
std::atomic<const char*> failed = nullptr, only = nullptr;

bool Fails(const char* function, int error) {
  if (!active) return false;
  if (only != nullptr ? std::strcmp(only, function) == 0 : left-- == 0) {
    failed_with = error;
    failed = function;
  } else if (!lasts || failed != function) {
    return false;
  }
  errno = error;
  return true;
}

// Six words cover the arguments of each function here.
using Word = intptr_t;
using Function = Word (*)(Word, Word, Word, Word, Word, Word);

}  // namespace

void Begin(int number, bool lasting) {
  left = number;
  lasts = lasting;
  failed = nullptr;
  active = true;
}

void Only(const char* function) {
  only = function;
  Begin(0, /*lasting=*/false);
}

Call End() {
  active = false;
  return {failed, failed_with};
}

int MaskChanges() { return mask_changes; }

int CountedSigpending(void* set) __asm__("sigpending");
int CountedSigpending(void* set) {
  static const auto kReal = reinterpret_cast<int (*)(void*)>(dlsym(RTLD_NEXT, "sigpending"));
  ++mask_changes;
  return kReal(set);
}

#define CLUSTERKIT_MAY_FAIL(name, error, result)                                   \
  Word Fail_##name(Word a, Word b, Word c, Word d, Word e, Word f) __asm__(#name); \
  Word Fail_##name(Word a, Word b, Word c, Word d, Word e, Word f) {               \
    static const char kName[] = #name;                                             \
    static const auto kReal = reinterpret_cast<Function>(dlsym(RTLD_NEXT, kName)); \
    return Fails(kName, error) ? (result) : kReal(a, b, c, d, e, f);               \
  }

CLUSTERKIT_MAY_FAIL(pthread_create, EAGAIN, EAGAIN)
CLUSTERKIT_MAY_FAIL(getentropy, ENOSYS, -1)

CLUSTERKIT_MAY_FAIL(open, EMFILE, -1)
CLUSTERKIT_MAY_FAIL(open64, EMFILE, -1)
CLUSTERKIT_MAY_FAIL(__open64_2, EMFILE, -1)  // NOLINT: the name is that of libc.
CLUSTERKIT_MAY_FAIL(fopen, EMFILE, 0)
CLUSTERKIT_MAY_FAIL(opendir, EMFILE, 0)
CLUSTERKIT_MAY_FAIL(epoll_create1, EMFILE, -1)
CLUSTERKIT_MAY_FAIL(eventfd, EMFILE, -1)
CLUSTERKIT_MAY_FAIL(pipe2, EMFILE, -1)
CLUSTERKIT_MAY_FAIL(socket, EMFILE, -1)
CLUSTERKIT_MAY_FAIL(accept4, EMFILE, -1)

CLUSTERKIT_MAY_FAIL(getaddrinfo, ENOMEM, -10)  // EAI_MEMORY
CLUSTERKIT_MAY_FAIL(bind, EADDRINUSE, -1)
CLUSTERKIT_MAY_FAIL(listen, EADDRINUSE, -1)
CLUSTERKIT_MAY_FAIL(connect, EADDRNOTAVAIL, -1)
CLUSTERKIT_MAY_FAIL(setsockopt, ENOBUFS, -1)
CLUSTERKIT_MAY_FAIL(getsockname, ENOBUFS, -1)
CLUSTERKIT_MAY_FAIL(getpeername, ENOBUFS, -1)

CLUSTERKIT_MAY_FAIL(flock, ENOLCK, -1)
CLUSTERKIT_MAY_FAIL(mkdir, ENOSPC, -1)
CLUSTERKIT_MAY_FAIL(link, ENOSPC, -1)
CLUSTERKIT_MAY_FAIL(rename, ENOSPC, -1)
CLUSTERKIT_MAY_FAIL(renameat2, ENOSPC, -1)
CLUSTERKIT_MAY_FAIL(fsync, EIO, -1)
CLUSTERKIT_MAY_FAIL(fdatasync, EIO, -1)

}  // namespace clusterkit::failing
