#include "rocksdb/text_log.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdarg>
#include <cstdio>
#include <ctime>

#include "os/private_files.h"

namespace clusterkit::rocks {
namespace {

class TextLog final : public ::rocksdb::Logger {
 public:
  explicit TextLog(const std::string& path)
      : file_(open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC,
                   os::kPrivateFile)) {}
  ~TextLog() override {
    if (file_ >= 0) close(file_);
  }

  using Logger::Logv;
  // It allocates nothing, because no exception may pass through RocksDB. A longer text is cut off.
  [[gnu::format(printf, 2, 0)]] void Logv(const char* format, va_list arguments) override {
    std::array<char, size_t{16} << 10> line;
    timespec now = {};
    clock_gettime(CLOCK_REALTIME, &now);
    std::tm time = {};
    gmtime_r(&now.tv_sec, &time);
    size_t size = std::strftime(line.data(), line.size(), "%FT%T", &time);
    const auto advance = [&](int wanted) {
      size = std::min(size + static_cast<size_t>(std::max(wanted, 0)), line.size() - 1);
    };
    advance(std::snprintf(&line[size], line.size() - size, ".%06ldZ ", now.tv_nsec / 1000));
    advance(std::vsnprintf(&line[size], line.size() - size, format, arguments));
    if (line[size - 1] != '\n') line[size++] = '\n';
    bytes_ += static_cast<size_t>(std::max<ssize_t>(write(file_, line.data(), size), 0));
  }
  size_t GetLogFileSize() const override { return bytes_; }

 private:
  ::rocksdb::Status CloseImpl() override { return {}; }

  const int file_;
  std::atomic<size_t> bytes_ = 0;
};

}  // namespace

std::shared_ptr<::rocksdb::Logger> OpenTextLog(const std::string& path) {
  return std::make_shared<TextLog>(path);
}

}  // namespace clusterkit::rocks
