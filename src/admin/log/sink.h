// Where the log and the notices of a Server go.

#ifndef CLUSTERKIT_ADMIN_LOG_SINK_H_
#define CLUSTERKIT_ADMIN_LOG_SINK_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <string_view>

#include "absl/status/status.h"
#include "clusterkit/server/options.h"

namespace clusterkit {

// A pipe takes a whole line of this size at once. Longer texts are cut.
inline constexpr size_t kMaxLogTextBytes = 4000;

// With the present time, and with `text` as one printable line.
LogLine MakeLogLine(LogLevel level, std::string_view text);

// Writes to standard error. A node that waits for its log would be taken for dead, so while the
// reader takes no more, lines are dropped, and a later line tells their number. An error first
// waits for a second. Thread-safe.
void PrintLogLine(const LogLine& line);

// Calls the program's listeners on the thread of its caller, and contains what they throw.
class LogSink {
 public:
  using OnNotice = std::function<void(const absl::Status&)>;
  using OnLog = std::function<void(const LogLine&)>;

  // Either listener may be null. If both are, the log goes to standard error.
  LogSink(OnNotice on_notice, OnLog on_log, LogLevel least);

  bool Takes(LogLevel level) const { return on_log_ && level >= least_; }
  void Write(LogLevel level, std::string_view text) const;
  void Write(const LogLine& line) const;
  // Tells `on_notice` alone.
  void Notify(const absl::Status& notice) const;
  // Tells `on_notice`, and writes a warning.
  void Warn(const absl::Status& notice) const;

 private:
  // Once for all copies of this object.
  void Complain(const char* listener, const absl::Status& thrown) const;

  OnNotice on_notice_;
  OnLog on_log_;
  LogLevel least_;
  std::shared_ptr<std::atomic<bool>> complained_ = std::make_shared<std::atomic<bool>>(false);
};

// The sink that these options ask for.
LogSink SinkOf(const ServerOptions& options);

}  // namespace clusterkit

#endif  // CLUSTERKIT_ADMIN_LOG_SINK_H_
