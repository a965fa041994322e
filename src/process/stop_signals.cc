#include "process/stop_signals.h"

#include <pthread.h>

#include <atomic>
#include <csignal>
#include <cstddef>
#include <memory>
#include <mutex>

#include "absl/time/time.h"

namespace clusterkit {
namespace {

using SignalAction = struct sigaction;

// libuv neither remembers the handler that it replaces, nor knows of forks.
struct Disposition {
  SignalAction Now() const {
    SignalAction action = {};
    sigaction(number, nullptr, &action);
    return action;
  }
  // A handler that the host has installed meanwhile stays.
  void GiveBack() const {
    if (ours == nullptr || Now().sa_handler != ours) return;
    const SignalAction usual = {};
    sigaction(number, former.sa_handler == ours ? &usual : &former, nullptr);
  }

  int number;
  SignalAction former = {};
  void (*ours)(int) = nullptr;  // That of libuv, or Count().
  bool unheard = false;         // No uv_signal_t is left, not even one of the host.
};

struct Dispositions {
  std::mutex mutex;  // Guards the rest.
  std::array<Disposition, 2> signals = {{{SIGTERM}, {SIGINT}}};
  size_t claims = 0;
  // libuv still lists handles of a parent. So it installs no handler, and its own would tell them.
  bool libuv_is_stale = false;
  sigset_t mask_before_fork = {};
};

Dispositions& TheDispositions() {
  static constinit Dispositions dispositions;
  return dispositions;
}

std::atomic<unsigned>& Counted() {
  static constinit std::atomic<unsigned> counted = 0;
  return counted;
}

void Count(int /*number*/) { ++Counted(); }

// In a child, libuv's handler would write to the parent's loop and so stop the parent. The signals
// wait until that handler is gone.
void BeforeFork() {
  Dispositions& all = TheDispositions();
  all.mutex.lock();
  sigset_t blocked;
  sigemptyset(&blocked);
  for (const Disposition& signal : all.signals) sigaddset(&blocked, signal.number);
  pthread_sigmask(SIG_BLOCK, &blocked, &all.mask_before_fork);
}

void AfterFork() {
  Dispositions& all = TheDispositions();
  const sigset_t mask = all.mask_before_fork;
  all.mutex.unlock();
  pthread_sigmask(SIG_SETMASK, &mask, nullptr);
}

void AfterForkInChild() {
  Dispositions& all = TheDispositions();
  for (const Disposition& signal : all.signals) {
    if (all.claims > 0) signal.GiveBack();
  }
  all.libuv_is_stale |= all.claims > 0;
  all.claims = 0;
  AfterFork();
}

}  // namespace

StopSignals::Claim::Claim() {
  [[maybe_unused]] static const int kOnce = pthread_atfork(BeforeFork, AfterFork, AfterForkInChild);
  Dispositions& all = TheDispositions();
  const std::lock_guard lock(all.mutex);
  if (all.claims++ > 0) return;
  for (Disposition& signal : all.signals) {
    signal.former = signal.Now();
    signal.unheard = false;
  }
}

StopSignals::Claim::~Claim() {
  if (origin_.inherited()) return;
  Dispositions& all = TheDispositions();
  const std::lock_guard lock(all.mutex);
  if (--all.claims > 0) return;
  for (const Disposition& signal : all.signals) {
    if (signal.unheard) signal.GiveBack();
  }
}

struct StopSignals::Handle {
  uv_signal_t signal;
  std::function<void()> call;
};

StopSignals::StopSignals(uv_loop_t* loop, const std::function<void()>& on_signal) {
  Dispositions& all = TheDispositions();
  const std::lock_guard lock(all.mutex);
  if (all.libuv_is_stale) {
    // Looking at a counter needs no descriptor, and no list that a handler would have to walk.
    looks_ = std::make_unique<uv::Ticker>(loop, absl::Milliseconds(50),
                                          [on_signal, seen = Counted().load()]() mutable {
                                            for (; seen != Counted(); ++seen) on_signal();
                                          });
    for (Disposition& signal : all.signals) {
      SignalAction action = {};
      action.sa_handler = signal.ours = Count;
      action.sa_flags = SA_RESTART;
      sigaction(signal.number, &action, nullptr);
      signal.unheard = true;
    }
    return;
  }
  for (size_t i = 0; i < handles_.size(); ++i) {
    Disposition& signal = all.signals[i];
    Handle* const handle = handles_[i] = new Handle{{}, on_signal};
    uv_signal_init(loop, &handle->signal);
    handle->signal.data = handle;
    const SignalAction before = signal.Now();
    uv_signal_start(
        &handle->signal, [](uv_signal_t* own, int) { static_cast<Handle*>(own->data)->call(); },
        signal.number);
    const SignalAction after = signal.Now();
    if (signal.ours == nullptr || after.sa_handler != before.sa_handler) {
      signal.ours = after.sa_handler;
    }
    signal.unheard = false;
  }
}

StopSignals::~StopSignals() {
  if (looks_ != nullptr) return;
  Dispositions& all = TheDispositions();
  const std::lock_guard lock(all.mutex);
  for (size_t i = 0; i < handles_.size(); ++i) {
    Disposition& signal = all.signals[i];
    const SignalAction before = signal.Now();
    uv_close(reinterpret_cast<uv_handle_t*>(&handles_[i]->signal),
             [](uv_handle_t* closed) { delete static_cast<Handle*>(closed->data); });
    // With its last handle, libuv resets the signal to the default, whatever was there.
    signal.unheard = signal.Now().sa_handler == SIG_DFL;
    if (signal.unheard) sigaction(signal.number, &before, nullptr);
  }
}

}  // namespace clusterkit
