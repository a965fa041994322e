#include "adapters/uv/own_loop.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>

#include "adapters/os/shortage.h"
#include "adapters/os/standard_files.h"

namespace clusterkit::uv {
namespace {

// The first loop of a process makes an epoll descriptor, and then a pipe without which libuv
// aborts. Returns an error number unless there is room for both.
int CheckRoomForFirstLoop() {
  std::array<int, 4> ends = {-1, -1, -1, -1};
  const bool made = pipe2(ends.data(), O_CLOEXEC) == 0 && pipe2(&ends[2], O_CLOEXEC) == 0;
  const int error = made ? 0 : errno;
  for (const int end : ends) {
    if (end >= 0) close(end);
  }
  return error;
}

}  // namespace

absl::StatusOr<std::unique_ptr<OwnLoop>> OwnLoop::Open() {
  constexpr const char* kWhat = "an event loop";
  static std::atomic<bool> first = true;
  os::ReserveStandardFiles();
  if (const int error = first ? CheckRoomForFirstLoop() : 0) return os::CannotMake(kWhat, error);
  std::unique_ptr<OwnLoop> own(new OwnLoop());
  if (const int error = uv_loop_init(own->get())) {
    // libuv 1.44 leaves its epoll descriptor open if a later step fails.
    if (const int epoll = uv_backend_fd(own->get()); epoll > STDERR_FILENO) close(epoll);
    return os::CannotMake(kWhat, -error);
  }
  first = false;
  own->open_ = true;
  return own;
}

OwnLoop::~OwnLoop() {
  if (!open_) return;
  uv_run(&loop_, UV_RUN_NOWAIT);  // An earlier uv_stop() ends this run, and not the next.
  uv_run(&loop_, UV_RUN_DEFAULT);
  uv_loop_close(&loop_);
}

}  // namespace clusterkit::uv
