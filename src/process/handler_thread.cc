#include "process/handler_thread.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "admin/log/words.h"
#include "base/guarded.h"
#include "base/strings.h"

namespace clusterkit {

thread_local const HandlerThread* HandlerThread::current_ = nullptr;

HandlerThread::HandlerThread(Limits limits, LogSink::OnNotice on_notice, LogSink::OnLog on_log,
                             LogLevel log_level)
    : limits_(limits),
      has_on_notice_(on_notice != nullptr),
      has_on_log_(on_log != nullptr),
      sink_(std::move(on_notice), std::move(on_log), log_level) {}

HandlerThread::~HandlerThread() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  posted_.notify_one();
  thread_.Join();
}

absl::Status HandlerThread::Start() {
  const std::lock_guard lock(mutex_);
  absl::Status status = thread_.Start("ck-handlers", [this] { Serve(); });
  started_ = status.ok();
  return status;
}

void HandlerThread::Abandon(absl::AnyInvocable<void()> last) {
  const std::lock_guard lock(mutex_);
  abandoned_ = closing_ = true;
  last_ = std::move(last);
  posted_.notify_one();
  idle_.notify_all();
}

void HandlerThread::Post(Kind kind, const char* name, absl::AnyInvocable<void()> call) {
  std::unique_lock lock(mutex_);
  if (!started_) {
    lock.unlock();
    return Run({kind, name, std::move(call)});
  }
  if (kind == Kind::kNotice && waiting_notices_ >= limits_.most_waiting) {
    ++dropped_notices_;
    return;
  }
  ++Waiting(kind);
  calls_.push_back({kind, name, std::move(call)});
  posted_.notify_one();
}

void HandlerThread::Tell(const absl::Status& notice) {
  if (!has_on_notice_) return;
  // A copy of a Status shares its text. TSan does not see how the system's Abseil counts the
  // references to that text, and would report a race in the user's program.
  Post(Kind::kNotice, "on_notice",
       [this, own = absl::Status(notice.code(), notice.message())] { sink_.Notify(own); });
}

void HandlerThread::Log(const LogLine& line) {
  if (!has_on_log_) return;
  std::unique_lock lock(mutex_);
  if (!started_) {
    lock.unlock();
    return Run({Kind::kNotice, "on_log", [&] { sink_.Write(line); }});
  }
  size_t& waiting = waiting_lines_.at(static_cast<size_t>(line.level));
  if (waiting >= limits_.most_waiting) {
    ++dropped_lines_;
    return;
  }
  ++waiting;
  lines_.push_back(line);
  posted_.notify_one();
}

void HandlerThread::Drain() {
  std::unique_lock lock(mutex_);
  idle_.wait(lock, [this] { return Idle(); });
}

bool HandlerThread::DrainFor(absl::Duration at_most) {
  std::unique_lock lock(mutex_);
  at_most = std::min(at_most, absl::Hours(24 * 365));  // The clock must not overflow.
  return idle_.wait_for(lock, absl::ToChronoNanoseconds(at_most), [this] { return Idle(); });
}

std::string HandlerThread::Excess() const {
  if (waiting_handlers_ >= limits_.most_waiting) {
    return absl::StrCat(waiting_handlers_, " calls wait for the handlers: make these faster");
  }
  if ((waiting_handlers_ + waiting_messages_ == 0 && !awaited_) || running_ == nullptr ||
      absl::FromChrono(Clock::now() - began_) < limits_.longest_call)
    return "";
  return absl::StrCat("the handler ", running_, " has run for more than ",
                      absl::FormatDuration(limits_.longest_call),
                      ": make it return, or raise Group::Options::handler_timeout");
}

bool HandlerThread::KeepsUp() {
  std::unique_lock lock(mutex_);
  if (behind_) return false;
  const std::string excess = Excess();
  if (excess.empty()) return true;
  behind_ = true;
  lock.unlock();
  Alarm(absl::DeadlineExceededError(absl::StrCat(
      "this member gives up its slots until its handlers have caught up, because ", excess)));
  return false;
}

void HandlerThread::Alarm(const absl::Status& notice) {
  const LogLine line = MakeLogLine(LogLevel::kWarning, NoticeInLog(Sv(notice.message())));
  PrintLogLine(line);
  Tell(notice);
  Log(line);
}

HandlerThread::Call HandlerThread::TakeNext() {
  if (!calls_.empty()) {
    Call call = std::move(calls_.front());
    calls_.pop_front();
    --Waiting(call.kind);
    return call;
  }
  LogLine line = std::move(lines_.front());
  lines_.pop_front();
  --waiting_lines_.at(static_cast<size_t>(line.level));
  const size_t dropped = lines_.empty() ? std::exchange(dropped_lines_, 0) : 0;
  return {Kind::kNotice, "on_log", [this, line = std::move(line), dropped] {
            sink_.Write(line);
            if (dropped == 0) return;
            sink_.Write(LogLevel::kWarning,
                        absl::StrCat("The log lacks ", Counted(dropped, "line"),
                                     ", because on_log or the handlers were too slow."));
          }};
}

void HandlerThread::Serve() {
  std::unique_lock lock(mutex_);
  for (;;) {
    posted_.wait(lock, [this] { return closing_ || !Empty(); });
    if (Idle()) break;
    Call call = TakeNext();
    running_ = call.name;
    awaited_ = call.kind == Kind::kMessages;
    began_ = Clock::now();
    const size_t dropped = waiting_notices_ == 0 ? std::exchange(dropped_notices_, 0) : 0;
    lock.unlock();
    Run(std::move(call));
    if (dropped > 0) {
      TellNow(absl::StrCat(dropped, " notices were dropped while they waited for the ",
                           "handlers: make these faster"));
    }
    lock.lock();
    running_ = nullptr;
    if (calls_.empty()) behind_ = false;
    if (Idle()) idle_.notify_all();
  }
  absl::AnyInvocable<void()> last = std::move(last_);
  lock.unlock();
  if (last) last();
}

void HandlerThread::Run(Call call) {
  const HandlerThread* const outer = std::exchange(current_, this);
  const absl::Status thrown = Guarded([&] {
    const uv::HostMask::Scope signals(host_mask_);
    call.run();
    return absl::OkStatus();
  });
  current_ = outer;
  if (thrown.ok()) return;
  TellNow(absl::StrCat("the handler ", call.name, " has ended in an ", thrown.message(),
                       "; the node goes on as if it had returned"));
}

void HandlerThread::TellNow(const std::string& text) {
  if (!said_.Passes(text, {absl::FromChrono(Clock::now().time_since_epoch())})) return;
  const absl::Status notice = absl::InternalError(text);
  const HandlerThread* const outer = std::exchange(current_, this);
  const uv::HostMask::Scope signals(host_mask_);
  sink_.Warn(notice);
  current_ = outer;
}

}  // namespace clusterkit
