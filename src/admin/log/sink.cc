#include "admin/log/sink.h"

#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "adapters/uv/serving_thread.h"
#include "admin/log/words.h"
#include "base/guarded.h"
#include "base/strings.h"
#include "clusterkit/printable.h"

namespace clusterkit {
namespace {

// Also false for a pipe without a reader, where a write would raise SIGPIPE.
bool StandardErrorHasRoom(absl::Duration patience = absl::ZeroDuration()) {
  using Clock = std::chrono::steady_clock;
  pollfd file{fileno(stderr), POLLOUT, 0};
  if (file.fd < 0) return true;
  const Clock::time_point end = Clock::now() + absl::ToChronoMilliseconds(patience);
  for (;;) {
    const int64_t left_ms = absl::ToInt64Milliseconds(absl::FromChrono(end - Clock::now()));
    if (poll(&file, 1, static_cast<int>(std::max<int64_t>(left_ms, 0))) >= 0)
      return file.revents == POLLOUT;
    if (errno != EINTR) return true;
  }
}

// The library's name tells its lines from those of the program.
void PrintWhole(LogLine line) {
  line.text.insert(0, "clusterkit: ");
  std::fputs((Describe(line) + "\n").c_str(), stderr);
  std::fflush(stderr);
}

}  // namespace

LogLine MakeLogLine(LogLevel level, std::string_view text) {
  std::string printable = PrintableText(text.substr(0, 2 * kMaxLogTextBytes));
  if (printable.size() > kMaxLogTextBytes) {
    constexpr std::string_view kCut = "...";
    size_t end = kMaxLogTextBytes - kCut.size();
    while ((printable[end] & 0xc0) == 0x80) --end;  // Within a character.
    printable.resize(end);
    printable += kCut;
  }
  return {absl::Now(), level, std::move(printable)};
}

void PrintLogLine(const LogLine& line) {
  static std::atomic<size_t> dropped = 0;
  if (dropped > 0 && StandardErrorHasRoom()) {
    PrintWhole({line.time, LogLevel::kWarning,
                absl::StrCat("The log lacks ", Counted(dropped.exchange(0), "line"),
                             " here, because standard error was not read in time.")});
  }
  // An error is worth a wait, but the process must still come to its end.
  const absl::Duration patience = absl::Seconds(line.level == LogLevel::kError ? 1 : 0);
  if (StandardErrorHasRoom(patience)) return PrintWhole(line);
  ++dropped;
}

LogSink::LogSink(OnNotice on_notice, OnLog on_log, LogLevel least)
    : on_notice_(std::move(on_notice)), on_log_(std::move(on_log)), least_(least) {
  if (!on_notice_ && !on_log_) on_log_ = PrintLogLine;
}

void LogSink::Write(LogLevel level, std::string_view text) const {
  if (Takes(level)) Write(MakeLogLine(level, text));
}

void LogSink::Write(const LogLine& line) const {
  if (!Takes(line.level)) return;
  const HostCall call;
  const absl::Status thrown = GuardedCall(on_log_, line);
  if (thrown.ok()) return;
  Complain("on_log", thrown);
  PrintLogLine(line);
}

void LogSink::Notify(const absl::Status& notice) const {
  if (!on_notice_) return;
  const HostCall call;
  const absl::Status thrown = GuardedCall(on_notice_, notice);
  if (thrown.ok()) return;
  Complain("on_notice", thrown);
  if (!on_log_) PrintLogLine(MakeLogLine(LogLevel::kWarning, NoticeInLog(Sv(notice.message()))));
}

void LogSink::Warn(const absl::Status& notice) const {
  Notify(notice);
  Write(LogLevel::kWarning, NoticeInLog(Sv(notice.message())));
}

void LogSink::Complain(const char* listener, const absl::Status& thrown) const {
  if (complained_->exchange(true)) return;
  PrintLogLine(
      MakeLogLine(LogLevel::kWarning,
                  absl::StrCat("The listener ", listener, " has thrown, and the server goes on (",
                               thrown.message(), "): catch exceptions there.")));
}

LogSink SinkOf(const ServerOptions& options) {
  return {options.service.on_notice, options.on_log, options.log_level};
}

}  // namespace clusterkit
