#include "server/stop_signals.h"

#include <pthread.h>

#include <csignal>
#include <cstddef>
#include <mutex>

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
    if (of_libuv == nullptr || Now().sa_handler != of_libuv) return;
    const SignalAction usual = {};
    sigaction(number, former.sa_handler == of_libuv ? &usual : &former, nullptr);
  }

  int number;
  SignalAction former = {};
  void (*of_libuv)(int) = nullptr;
  bool unheard = false;  // No uv_signal_t is left, not even one of the host.
};

struct Dispositions {
  std::mutex mutex;  // Guards the rest.
  std::array<Disposition, 2> signals = {{{SIGTERM}, {SIGINT}}};
  size_t claims = 0;
  sigset_t mask_before_fork = {};
};

Dispositions& TheDispositions() {
  static constinit Dispositions dispositions;
  return dispositions;
}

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
    if (signal.of_libuv == nullptr || after.sa_handler != before.sa_handler) {
      signal.of_libuv = after.sa_handler;
    }
    signal.unheard = false;
  }
}

StopSignals::~StopSignals() {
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
