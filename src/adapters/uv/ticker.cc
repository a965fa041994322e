#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/time/time.h"
#include "base/check.h"
#include "clusterkit/uv/uv.h"

namespace clusterkit::uv {

// Outlives the Ticker until libuv has closed the timer.
struct Ticker::Impl {
  uv_timer_t timer;
  absl::AnyInvocable<void()> fn;
};

Ticker::Ticker(uv_loop_t* loop, absl::Duration interval, absl::AnyInvocable<void()> fn)
    : impl_(new Impl{{}, std::move(fn)}) {
  CLUSTERKIT_CHECK(uv_timer_init(loop, &impl_->timer) == 0);
  impl_->timer.data = impl_;
  const auto ms = static_cast<uint64_t>(
      std::max<int64_t>(absl::ToInt64Milliseconds(absl::Ceil(interval, absl::Milliseconds(1))), 1));
  uv_update_time(loop);  // libuv counts from its cached time.
  uv_timer_start(
      &impl_->timer, [](uv_timer_t* timer) { static_cast<Impl*>(timer->data)->fn(); }, ms, ms);
}

Ticker::~Ticker() {
  uv_close(reinterpret_cast<uv_handle_t*>(&impl_->timer),
           [](uv_handle_t* handle) { delete static_cast<Impl*>(handle->data); });
}

}  // namespace clusterkit::uv
