#include <future>
#include <memory>
#include <tuple>
#include <utility>

#include "adapters/os/origin.h"
#include "adapters/os/thread.h"
#include "adapters/uv/own_loop.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "clusterkit/uv/uv.h"

namespace clusterkit::uv {

class LoopThread::Impl {
 public:
  explicit Impl(std::unique_ptr<OwnLoop> uv_loop)
      : uv_loop_(std::move(uv_loop)), loop_(std::make_unique<Loop>(uv_loop_->get())) {}

  absl::Status Start() {
    return thread_.Start("ck-loop", [this] {
      uv_run(uv_loop_->get(), UV_RUN_DEFAULT);
      if (abandoned_) delete this;
    });
  }

  // The thread ends when nothing keeps its loop alive, so blocking work is waited for.
  // Returns whether this object may be deleted.
  bool End() {
    if (origin_.inherited()) return false;
    if (thread_.IsCurrent()) {
      loop_.reset();
      abandoned_ = true;
      return false;
    }
    loop_->Post([this] { loop_.reset(); });
    thread_.Join();
    return true;
  }

  void Run(absl::AnyInvocable<void() &&> fn) {
    if (origin_.inherited()) return;
    if (thread_.IsCurrent()) return std::move(fn)();
    // Shared, because the waiting side may be gone while set_value() still returns.
    auto done = std::make_shared<std::promise<void>>();
    std::future<void> finished = done->get_future();
    loop_->Post([done, &fn] {
      std::move(fn)();
      done->set_value();
    });
    finished.wait();
  }

  uv_loop_t* uv_loop() { return uv_loop_->get(); }
  Loop& loop() { return *loop_; }

 private:
  const os::Origin origin_;
  const std::unique_ptr<OwnLoop> uv_loop_;
  std::unique_ptr<Loop> loop_;
  bool abandoned_ = false;  // The thread has destroyed the LoopThread, and cleans up after itself.
  os::Thread thread_;
};

absl::StatusOr<LoopThread> LoopThread::Start() {
  CLUSTERKIT_ASSIGN_OR_RETURN(std::unique_ptr<OwnLoop> uv_loop, OwnLoop::Open());
  auto impl = std::make_unique<Impl>(std::move(uv_loop));
  CLUSTERKIT_RETURN_IF_ERROR(impl->Start());
  return LoopThread(std::move(impl));
}

LoopThread::LoopThread() {
  absl::StatusOr<LoopThread> started = Start();
  CLUSTERKIT_CHECK(started.ok());
  impl_ = std::move(started->impl_);
}

LoopThread::LoopThread(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
LoopThread::LoopThread(LoopThread&& other) noexcept = default;

LoopThread::~LoopThread() {
  if (impl_ != nullptr && !impl_->End()) std::ignore = impl_.release();
}

void LoopThread::Run(absl::AnyInvocable<void() &&> fn) { impl_->Run(std::move(fn)); }
uv_loop_t* LoopThread::loop() { return impl_->uv_loop(); }
Loop& LoopThread::event_loop() { return impl_->loop(); }

}  // namespace clusterkit::uv
