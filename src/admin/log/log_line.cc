#include "clusterkit/server/options.h"

namespace clusterkit {

std::string_view Describe(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return "DEBUG";
    case LogLevel::kInfo:
      return "INFO";
    case LogLevel::kWarning:
      return "WARNING";
    case LogLevel::kError:
      break;
  }
  return "ERROR";
}

std::string Describe(const LogLine& line) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ ", line.time, absl::UTCTimeZone()) +
         std::string(Describe(line.level)) + " " + line.text;
}

}  // namespace clusterkit
