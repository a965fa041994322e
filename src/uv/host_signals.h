// Keeps the signals of a process away from a thread of the library.

#ifndef CLUSTERKIT_SRC_UV_HOST_SIGNALS_H_
#define CLUSTERKIT_SRC_UV_HOST_SIGNALS_H_

#include <pthread.h>

#include <csignal>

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

}  // namespace clusterkit::uv

#endif  // CLUSTERKIT_SRC_UV_HOST_SIGNALS_H_
