#include "server/busy_watch.h"

#include <cerrno>
#include <utility>

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "adapters/file/files.h"

namespace clusterkit {
namespace {

// Of a call within RunTogether(). Such calls are long enough for a look at the clock.
// NOLINTNEXTLINE(bugprone-throwing-static-initialization): the compiler initializes it.
constinit thread_local std::chrono::steady_clock::time_point call_began;

// A store into a mapping raises SIGBUS if it needs a new block on a full disk. A file system that
// copies on write needs one again and again. An overlay hides its base, which is mostly ext4 or
// XFS.
bool OverwritesInPlace(const struct statfs& system) {
  return system.f_type == EXT4_SUPER_MAGIC || system.f_type == XFS_SUPER_MAGIC ||
         system.f_type == TMPFS_MAGIC || system.f_type == OVERLAYFS_SUPER_MAGIC;
}

}  // namespace

BusyWatch::BusyWatch(std::function<void(absl::Duration)> on_busy) : on_busy_(std::move(on_busy)) {}

absl::Status BusyWatch::Start() {
  return thread_.Start("ck-busy", [this] { Watch(); });
}

BusyWatch::~BusyWatch() {
  {
    const std::lock_guard lock(mutex_);
    ended_ = true;
  }
  ends_.notify_one();
  thread_.Join();
}

void BusyWatch::Begin() {
  if (together_) {
    call_began = Clock::now();
    return;
  }
  call_.store(calls_ += 2, std::memory_order_release);
}

absl::Duration BusyWatch::End() {
  if (together_) return absl::FromChrono(Clock::now() - call_began);
  if ((call_.exchange(0, std::memory_order_acq_rel) & kWatched) == 0) return absl::ZeroDuration();
  const std::lock_guard lock(mutex_);
  return absl::FromChrono(Clock::now() - seen_at_);
}

void BusyWatch::RunTogether(absl::FunctionRef<void()> jobs) {
  Begin();
  together_ = true;
  jobs();
  together_ = false;
  End();
}

void BusyWatch::Watch() {
  constexpr std::chrono::milliseconds kBetweenLooks(50);
  std::unique_lock lock(mutex_);
  for (uint64_t seen = 0; !ends_.wait_for(lock, kBetweenLooks, [this] { return ended_; });) {
    uint64_t call = call_.load();
    const Clock::time_point now = Clock::now();
    if (std::exchange(seen, call | kWatched) != (call | kWatched)) seen_at_ = now;
    const Clock::duration held = now - ticked_at_.load();
    if (call != 0 && held >= 2 * kBetweenLooks && call_.compare_exchange_strong(call, seen))
      on_busy_(absl::FromChrono(held));
  }
}

// --- NoteFile ------------------------------------------------------------------------------------

NoteFile::~NoteFile() {
  if (!words_.empty()) munmap(words_.data(), words_.size_bytes());
}

absl::Status NoteFile::Open(const std::string& path, size_t words) {
  const file::Descriptor notes(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (notes.get() < 0) return file::ErrnoStatus("open", path, errno);
  struct statfs system = {};
  if (fstatfs(notes.get(), &system) != 0) return file::ErrnoStatus("examine", path, errno);
  if (!OverwritesInPlace(system))
    return absl::UnimplementedError(path + " is not on ext4, XFS, tmpfs or overlayfs");
  // The write gives the file all its blocks, also if it had holes or shared them with a clone.
  std::string bytes(words * sizeof(uint64_t), '\0');
  if (pread(notes.get(), bytes.data(), bytes.size(), 0) < 0)
    return file::ErrnoStatus("read", path, errno);
  const ssize_t written = pwrite(notes.get(), bytes.data(), bytes.size(), 0);
  if (written != std::ssize(bytes))
    return file::ErrnoStatus("write", path, written < 0 ? errno : ENOSPC);
  void* memory = mmap(nullptr, bytes.size(), PROT_READ | PROT_WRITE, MAP_SHARED, notes.get(), 0);
  if (memory == MAP_FAILED) return file::ErrnoStatus("map", path, errno);
  words_ = {static_cast<uint64_t*>(memory), words};
  return absl::OkStatus();
}

}  // namespace clusterkit
