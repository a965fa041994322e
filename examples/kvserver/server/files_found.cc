#include "kvserver/server/files_found.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"

namespace kv {
namespace {

// The single file of Redis 6, and the parts of later versions without their manifest.
std::vector<std::string> AppendOnlyFiles(const Config& config) {
  const std::string& name = config.appendfilename;
  std::vector<std::string> paths = {name};
  std::error_code error;
  std::filesystem::directory_iterator part(config.appenddirname, error);
  for (; !error && part != std::filesystem::directory_iterator(); part.increment(error)) {
    const std::string file = part->path().filename();
    if (file.starts_with(name) && !file.ends_with(".manifest")) paths.push_back(part->path());
  }
  return paths;
}

bool HasSameContent(const std::optional<FileStamp>& a, const std::optional<FileStamp>& b) {
  return a && b && a->size == b->size && a->changed_ns == b->changed_ns;
}

// The copy gets the time of the original, by which HasSameContent knows it.
std::error_code CopyDurably(const std::string& path, const std::string& copy) {
  std::error_code error;
  const auto time = std::filesystem::last_write_time(path, error);
  if (!error) std::filesystem::copy_file(path, copy, error);
  if (!error) std::filesystem::last_write_time(copy, time, error);
  if (error) return error;
  const int file = open(copy.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0 || fsync(file) != 0) error.assign(errno, std::generic_category());
  if (file >= 0) close(file);
  return error;
}

}  // namespace

std::optional<FileStamp> StampOfFile(const std::string& path) {
  struct stat status = {};
  if (stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) return std::nullopt;
  return FileStamp{status.st_ino, status.st_size,
                   (status.st_mtim.tv_sec * int64_t{1'000'000'000}) + status.st_mtim.tv_nsec};
}

absl::StatusOr<std::string> KeepFile(const std::string& path) {
  const std::optional<FileStamp> stamp = StampOfFile(path);
  for (int number = 1;; ++number) {
    std::string kept = absl::StrCat(path, ".kept-", number);
    if (HasSameContent(StampOfFile(kept), stamp)) return kept;  // By an earlier start.
    struct stat taken = {};
    if (lstat(kept.c_str(), &taken) == 0) continue;
    if (link(path.c_str(), kept.c_str()) == 0) return kept;
    const std::error_code error = CopyDurably(path, kept);
    if (!error) return kept;
    unlink(kept.c_str());
    return absl::UnavailableError(
        absl::StrCat("Can't keep ", path, " as ", kept, ": ", error.message()));
  }
}

absl::Status CheckNoAppendOnlyFile(const Config& config, int64_t snapshot_taken_s) {
  std::optional<FileStamp> snapshot = StampOfFile(config.dbfilename);
  // Copying a directory gives its files new times. The time in the snapshot is rounded down.
  constexpr int64_t kSecond = 1'000'000'000;
  if (snapshot && snapshot_taken_s > 0 && snapshot_taken_s < snapshot->changed_ns / kSecond) {
    snapshot->changed_ns = (snapshot_taken_s + 1) * kSecond;
  }
  if (snapshot.has_value() && !config.appendonly) return absl::OkStatus();  // As Redis would.
  for (const std::string& path : AppendOnlyFiles(config)) {
    const std::optional<FileStamp> log = StampOfFile(path);
    if (!log.has_value() || log->size == 0) continue;
    if (snapshot.has_value() && snapshot->changed_ns >= log->changed_ns) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "kvserver can't load Redis's append-only file ", path, ", and ", config.dbfilename,
        snapshot.has_value() ? " is older" : " does not exist",
        ". Start redis-server here and end it with SHUTDOWN SAVE; or move the append-only files "
        "away to do without their data."));
  }
  return absl::OkStatus();
}

}  // namespace kv
