// The thread on which a Group calls the program's code, so that slow code does not silence the
// node.

#ifndef CLUSTERKIT_PROCESS_HANDLER_THREAD_H_
#define CLUSTERKIT_PROCESS_HANDLER_THREAD_H_

#include <array>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "adapters/os/thread.h"
#include "adapters/uv/host_signals.h"
#include "admin/log/sink.h"
#include "base/repeat_filter.h"

namespace clusterkit {

// Runs calls one at a time, in their order. The lines of the log keep an order of their own, and
// wait while other calls do, so that a slow logger delays a handler by one line at most.
// Thread-safe.
class HandlerThread {
 public:
  enum class Kind : uint8_t {
    kHandler,   // Never dropped. Whoever posts these must heed KeepsUp().
    kMessages,  // Never dropped. The member limits these itself, so they count toward no limit
                // here.
    kNotice,    // Dropped while `most_waiting` of this kind wait.
  };
  struct Limits {
    size_t most_waiting = 0;  // Of each kind, and of each level of the log.
    absl::Duration longest_call;
  };

  // The listeners run like calls. They are those of a LogSink, and also hear this object's
  // warnings.
  HandlerThread(Limits limits, LogSink::OnNotice on_notice, LogSink::OnLog on_log = nullptr,
                LogLevel log_level = LogLevel::kInfo);
  // Runs the calls that still wait, unless Abandon() was called. Not from a call.
  ~HandlerThread();

  // Until it has succeeded, Post() runs each call at once. The thread has the signal mask of the
  // caller, and the calls have that of the thread which has constructed this object.
  absl::Status Start();
  // No further call begins. After the call in hand the thread runs `last`, whose destruction may
  // be that of this object.
  void Abandon(absl::AnyInvocable<void()> last);
  // `name` is that of the handler, for warnings.
  void Post(Kind kind, const char* name, absl::AnyInvocable<void()> call);
  // Tells both listeners, and also standard error, because they may wait behind a handler.
  void Alarm(const absl::Status& notice);
  void Tell(const absl::Status& notice);  // To `on_notice`.
  void Log(const LogLine& line);          // To `on_log`.
  // Waits until no call waits or runs. Not from a call.
  void Drain();
  // The same, but it waits no longer than this. Returns whether the calls have ended.
  bool DrainFor(absl::Duration at_most);

  // False from the moment at which a limit is exceeded, until all calls but the log's have ended.
  bool KeepsUp();
  bool IsCurrent() const { return current_ == this; }

 private:
  using Clock = std::chrono::steady_clock;
  struct Call {
    Kind kind;
    const char* name;
    absl::AnyInvocable<void()> run;
  };

  void Serve();
  // REQUIRES: `mutex_` is held, and a call or a line waits.
  Call TakeNext();
  void Run(Call call);
  void TellNow(const std::string& text);
  // Which limit is exceeded. Empty: none. REQUIRES: `mutex_` is held.
  std::string Excess() const;
  bool Empty() const { return calls_.empty() && lines_.empty(); }               // Likewise.
  bool Idle() const { return (Empty() || abandoned_) && running_ == nullptr; }  // Likewise.
  size_t& Waiting(Kind kind) {
    if (kind == Kind::kMessages) return waiting_messages_;
    return kind == Kind::kNotice ? waiting_notices_ : waiting_handlers_;
  }

  static thread_local const HandlerThread* current_;  // Whose call this thread is in.
  const uv::HostMask host_mask_;
  const Limits limits_;
  const bool has_on_notice_, has_on_log_;
  const LogSink sink_;
  RepeatFilter said_;  // Only the thread that runs the calls uses it.

  std::mutex mutex_;  // Guards the rest.
  std::condition_variable posted_, idle_;
  std::deque<Call> calls_;
  std::deque<LogLine> lines_;
  std::array<size_t, static_cast<size_t>(LogLevel::kError) + 1> waiting_lines_ = {};  // By level.
  size_t waiting_handlers_ = 0, waiting_notices_ = 0, dropped_notices_ = 0, dropped_lines_ = 0;
  size_t waiting_messages_ = 0;
  bool awaited_ = false;           // A sender or a gain waits for the call in hand.
  const char* running_ = nullptr;  // The name of the call in hand.
  Clock::time_point began_;
  bool started_ = false, behind_ = false, closing_ = false, abandoned_ = false;
  absl::AnyInvocable<void()> last_;
  os::Thread thread_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_HANDLER_THREAD_H_
