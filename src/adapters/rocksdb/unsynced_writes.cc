#include "adapters/rocksdb/unsynced_writes.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace clusterkit::rocks {
namespace {

constexpr char kUnsyncedNote[] = "/UNSYNCED_WRITES";

// A disk can lose its power while the machine runs on, and its file system is then mounted anew.
// These file systems get a new entry in sysfs each time. The id of the mount would not do, because
// it also changes with each start of a container, which loses nothing.
std::string MountOf(const std::string& folder) {
  struct stat found{};
  if (stat(folder.c_str(), &found) != 0) return "";
  std::error_code error;
  const std::filesystem::path device = std::filesystem::read_symlink(
      absl::StrCat("/sys/dev/block/", major(found.st_dev), ":", minor(found.st_dev)), error);
  if (error) return "";
  for (const char* kind : {"ext4", "xfs", "f2fs"}) {
    const std::string entry = absl::StrCat("/sys/fs/", kind, "/", device.filename().string());
    if (stat(entry.c_str(), &found) == 0) return absl::StrCat(entry, " ", found.st_ino);
  }
  return "";
}

// Empty: the system does not tell one boot from another.
std::string CacheOf(const std::string& folder) {
  std::string boot;
  ::rocksdb::ReadFileToString(::rocksdb::Env::Default(), "/proc/sys/kernel/random/boot_id", &boot)
      .PermitUncheckedError();
  absl::StripAsciiWhitespace(&boot);
  return boot.empty() ? "" : absl::StrCat(boot, " ", MountOf(folder), "\n");
}

::rocksdb::Status NameCache(::rocksdb::Env& env, const std::string& folder,
                            const std::string& cache) {
  const std::string path = folder + kUnsyncedNote, draft = path + ".new";
  ::rocksdb::Status status = ::rocksdb::WriteStringToFile(&env, cache, draft, /*should_sync=*/true);
  if (status.ok()) status = env.RenameFile(draft, path);
  return status.ok() ? SyncFolder(env, folder) : status;
}

}  // namespace

UnsyncedWrites FindUnsyncedWrites(::rocksdb::Env& env, const std::string& folder) {
  const std::string path = folder + kUnsyncedNote;
  if (env.FileExists(path).IsNotFound()) return UnsyncedWrites::kNone;
  std::string cache;
  const bool known = ::rocksdb::ReadFileToString(&env, path, &cache).ok() && !cache.empty();
  return known && cache == CacheOf(folder) ? UnsyncedWrites::kCached : UnsyncedWrites::kMayBeLost;
}

::rocksdb::Status NoteUnsyncedWrites(::rocksdb::Env& env, const std::string& folder, bool any) {
  if (any) return NameCache(env, folder, CacheOf(folder));
  const std::string path = folder + kUnsyncedNote;
  if (env.FileExists(path).IsNotFound()) return {};
  const ::rocksdb::Status status = env.DeleteFile(path);
  return status.ok() ? SyncFolder(env, folder) : status;
}

::rocksdb::Status VoidUnsyncedWrites(::rocksdb::Env& env, const std::string& folder) {
  return NameCache(env, folder, "");
}

::rocksdb::Status SyncFolder(::rocksdb::Env& env, const std::string& folder) {
  std::unique_ptr<::rocksdb::Directory> names;
  const ::rocksdb::Status status = env.NewDirectory(folder, &names);
  return status.ok() ? names->Fsync() : status;
}

// A parent that may not be read cannot be synced. One on another device has only the name of a
// mount point, and may be on a file system that refuses syncs, such as squashfs.
::rocksdb::Status SyncNameOfFolder(::rocksdb::Env& env, const std::string& folder) {
  const std::string parent = folder + "/..";
  struct stat inner{};
  struct stat outer{};
  const bool mounted = stat(folder.c_str(), &inner) == 0 && stat(parent.c_str(), &outer) == 0 &&
                       inner.st_dev != outer.st_dev;
  if (mounted || access(parent.c_str(), R_OK) != 0) return {};
  return SyncFolder(env, parent);
}

}  // namespace clusterkit::rocks
