// Keeps the signals of a process away from a thread of the library, but not from the programs that
// the host starts there.

#ifndef CLUSTERKIT_ADAPTERS_UV_HOST_SIGNALS_H_
#define CLUSTERKIT_ADAPTERS_UV_HOST_SIGNALS_H_

#include <pthread.h>

#include <csignal>
#include <ctime>

namespace clusterkit::uv {

// For the calling thread, and those that it starts. So a host can wait for a signal with sigwait(),
// even if it blocks that signal only later. Faults and profilers still reach the thread.
inline void LeaveSignalsToHost() {
  sigset_t blocked;
  sigfillset(&blocked);
  for (const int own : {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGPROF, SIGSEGV, SIGSYS, SIGTRAP}) {
    sigdelset(&blocked, own);
  }
  pthread_sigmask(SIG_BLOCK, &blocked, nullptr);
}

// The signal mask of the thread that constructs it.
class HostMask {
 public:
  HostMask() { pthread_sigmask(SIG_BLOCK, nullptr, &mask_); }

  // Gives the calling thread that mask while it runs the host's code, because the threads and
  // programs which that code starts inherit it.
  class Scope {
   public:
    explicit Scope(const HostMask& host) {
      // A signal that is pending waits for a thread of the host, and is not ours to take.
      sigset_t pending, mask;
      sigemptyset(&pending);
      sigemptyset(&mask);
      sigpending(&pending);
      // But a write to a closed socket has raised SIGPIPE for this thread, where it would stay.
      if (sigismember(&pending, SIGPIPE) == 1 && sigismember(&host.mask_, SIGPIPE) == 0) {
        Discard(SIGPIPE);
        sigpending(&pending);
      }
      sigorset(&mask, &host.mask_, &pending);
      pthread_sigmask(SIG_SETMASK, &mask, &before_);
    }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;
    ~Scope() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

   private:
    static void Discard(int number) {
      sigset_t only;
      sigemptyset(&only);
      sigaddset(&only, number);
      const timespec at_once = {};
      sigtimedwait(&only, nullptr, &at_once);
    }

    sigset_t before_ = {};
  };

 private:
  sigset_t mask_ = {};
};

}  // namespace clusterkit::uv

#endif  // CLUSTERKIT_ADAPTERS_UV_HOST_SIGNALS_H_
