// The log of a Server or a Group. By default the log goes to standard error. To send it to your own
// logger, set ServerOptions::on_log:
//
//   options.on_log = [](const clusterkit::LogLine& line) { MyLog(line.level, line.text); };

#ifndef CLUSTERKIT_LOG_H_
#define CLUSTERKIT_LOG_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/time/time.h"

namespace clusterkit {

enum class LogLevel : uint8_t {
  kDebug,    // Every protocol event, as describe.h formats it.
  kInfo,     // A change that needs no action, such as a start, a join or a planned move.
  kWarning,  // A problem despite which the process keeps running.
  kError,    // A problem that ends the process.
};

struct LogLine {
  absl::Time time;  // When the line was written, by the wall clock.
  LogLevel level = LogLevel::kInfo;
  // The message. It is always one line of UTF-8 without control characters, even if it quotes a
  // peer or a client. The wording is meant for people, and may change in any release.
  std::string text;
};

// Returns "DEBUG", "INFO", "WARNING" or "ERROR".
std::string_view Describe(LogLevel level);
// Formats the time in UTC, the level and the text, without a line break at the end. For example:
//   2026-03-01T09:30:00.250Z INFO This member has joined its group.
std::string Describe(const LogLine& line);

}  // namespace clusterkit

#endif  // CLUSTERKIT_LOG_H_
