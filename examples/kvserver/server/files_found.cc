#include "kvserver/server/files_found.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvserver/data/text.h"

namespace kv {
namespace {

std::string WordOfDirective(const Config& config, const std::string& name,
                            const std::string& usual) {
  const auto given = config.without_effect.find(name);
  if (given == config.without_effect.end()) return usual;
  const auto words = SplitWords(given->second);
  return words.has_value() && !words->empty() ? words->front() : usual;
}

// The single file of Redis 6, and the parts of later versions without their manifest.
std::vector<std::string> AppendOnlyFiles(const Config& config) {
  const std::string name = WordOfDirective(config, "appendfilename", "appendonly.aof");
  std::vector<std::string> paths = {name};
  std::error_code error;
  std::filesystem::directory_iterator part(
      WordOfDirective(config, "appenddirname", "appendonlydir"), error);
  for (; !error && part != std::filesystem::directory_iterator(); part.increment(error)) {
    const std::string file = part->path().filename();
    if (file.starts_with(name) && !file.ends_with(".manifest")) paths.push_back(part->path());
  }
  return paths;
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
    if (stamp.has_value() && StampOfFile(kept) == stamp) return kept;  // By an earlier start.
    struct stat taken = {};
    if (lstat(kept.c_str(), &taken) == 0) continue;
    if (link(path.c_str(), kept.c_str()) == 0 || std::rename(path.c_str(), kept.c_str()) == 0) {
      return kept;
    }
    return absl::UnavailableError(
        absl::StrCat("Can't keep ", path, " as ", kept, ": ", std::strerror(errno)));
  }
}

absl::Status CheckNoAppendOnlyFile(const Config& config) {
  const std::optional<FileStamp> snapshot = StampOfFile(config.dbfilename);
  if (snapshot.has_value() && !config.appendonly) return absl::OkStatus();  // As Redis would.
  for (const std::string& path : AppendOnlyFiles(config)) {
    const std::optional<FileStamp> log = StampOfFile(path);
    if (!log.has_value() || log->size == 0) continue;
    if (snapshot.has_value() && snapshot->changed_ns >= log->changed_ns) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "kvserver can't load the append-only file ", path, ", and ", config.dbfilename,
        snapshot.has_value() ? " is older" : " does not exist",
        ". Start redis-server here and end it with SHUTDOWN SAVE; or move the append-only files "
        "away to do without their data."));
  }
  return absl::OkStatus();
}

}  // namespace kv
