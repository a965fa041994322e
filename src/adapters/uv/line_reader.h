// Cuts a byte stream into lines.

#ifndef CLUSTERKIT_ADAPTERS_UV_LINE_READER_H_
#define CLUSTERKIT_ADAPTERS_UV_LINE_READER_H_

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace clusterkit::uv {

// As FrameReader, for lines that end with LF or CR LF. Empty lines are skipped.
class LineReader {
 public:
  explicit LineReader(size_t max_line_bytes) : max_line_bytes_(max_line_bytes) {}

  void Append(std::string_view bytes) {
    buffer_.erase(0, consumed_);
    consumed_ = 0;
    buffer_.append(bytes);
  }
  // ResourceExhausted: the line is too long. The view is valid until the next call.
  absl::StatusOr<std::optional<std::string_view>> Next() {
    while (true) {
      const size_t end = buffer_.find('\n', consumed_);
      const size_t size = std::min(end, buffer_.size()) - consumed_;
      if (size > max_line_bytes_) return absl::ResourceExhaustedError("the line is too long");
      if (end == std::string::npos) {
        if (consumed_ > 0) Trim();  // The peer may stay idle for long.
        return std::nullopt;
      }
      std::string_view line(buffer_.data() + consumed_, size);
      consumed_ = end + 1;
      if (line.ends_with('\r')) line.remove_suffix(1);
      if (!line.empty()) return line;
    }
  }
  // Drops what has arrived of the next line. True if that was all of the line.
  bool SkipLine() {
    const size_t end = buffer_.find('\n', consumed_);
    consumed_ = end == std::string::npos ? buffer_.size() : end + 1;
    return end != std::string::npos;
  }
  size_t Trim() {
    Append({});
    buffer_.shrink_to_fit();
    return buffer_.size();
  }
  // What has arrived and was not handed out.
  std::string_view rest() const { return std::string_view(buffer_).substr(consumed_); }

 private:
  size_t max_line_bytes_;
  std::string buffer_;
  size_t consumed_ = 0;
};

}  // namespace clusterkit::uv

#endif  // CLUSTERKIT_ADAPTERS_UV_LINE_READER_H_
