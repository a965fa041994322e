#include "kvserver/server/log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <ctime>
#include <mutex>
#include <utility>

#include "clusterkit/printable.h"

namespace kv {
namespace {

std::atomic<LogLevel> g_level{LogLevel::kNotice};
std::atomic<LogRole> g_role{LogRole::kChild};
std::mutex g_mutex;
int g_fd = STDOUT_FILENO;  // guarded by g_mutex
// Of g_fd; null: standard output. Guarded by g_mutex. Never destroyed: threads may log at exit.
const std::string* g_path = nullptr;

int OpenLog(const std::string& path) {
  return open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
}

// After logrotate has moved the file away. If no new one can be opened, the old one stays in use.
void FollowRotation() {
  if (g_path == nullptr) return;
  struct stat named = {};
  struct stat held = {};
  if (stat(g_path->c_str(), &named) == 0 && fstat(g_fd, &held) == 0 &&
      named.st_dev == held.st_dev && named.st_ino == held.st_ino) {
    return;
  }
  if (const int fd = OpenLog(*g_path); fd >= 0) close(std::exchange(g_fd, fd));
}

// "22 Nov 2026 16:49:02.123" in local time.
std::string Timestamp() {
  timeval now;
  gettimeofday(&now, nullptr);
  tm local;
  localtime_r(&now.tv_sec, &local);
  char text[64];
  size_t size = std::strftime(text, sizeof(text), "%d %b %Y %H:%M:%S", &local);
  size += static_cast<size_t>(std::snprintf(text + size, sizeof(text) - size, ".%03d",
                                            static_cast<int>(now.tv_usec / 1000)));
  return {text, size};
}

}  // namespace

bool IsLogged(LogLevel level) { return level >= g_level; }

void SetLogLevel(LogLevel level) { g_level = level; }

void SetLogRole(LogRole role) { g_role = role; }

bool SetLogFile(const std::string& path) {
  int fd = STDOUT_FILENO;
  if (!path.empty()) {
    fd = OpenLog(path);
    if (fd < 0) return false;
  }
  const std::lock_guard<std::mutex> lock(g_mutex);
  if (g_fd != STDOUT_FILENO) close(g_fd);
  g_fd = fd;
  delete std::exchange(g_path, path.empty() ? nullptr : new std::string(path));
  return true;
}

void Log(LogLevel level, std::string_view text) {
  if (!IsLogged(level)) return;
  constexpr char kMarks[] = ".-*#";
  std::string line = std::to_string(getpid());
  line += ':';
  line += static_cast<char>(g_role.load());
  line += ' ';
  line += Timestamp();
  line += ' ';
  line += kMarks[static_cast<size_t>(level)];
  line += ' ';
  line += clusterkit::PrintableText(text);  // It may quote a client or a peer.
  line += '\n';
  // One write per line, so that lines of several threads and processes do not mix. Nothing can
  // be done about a log that cannot be written.
  const std::lock_guard<std::mutex> lock(g_mutex);
  FollowRotation();
  [[maybe_unused]] const ssize_t written = write(g_fd, line.data(), line.size());
}

}  // namespace kv
