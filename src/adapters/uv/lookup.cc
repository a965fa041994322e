#include "clusterkit/uv/uv.h"

#include <utility>

#include "adapters/uv/address.h"
#include "adapters/uv/resolver.h"
#include "base/check.h"

namespace clusterkit::uv {

struct Lookup::Impl {
  void OnAnswer() {
    Resolver::Instance().Leave(&waiter);
    if (!done || !waiter.found) return;
    const Resolver::Found& found = *waiter.found;
    if (!found.ok()) return std::exchange(done, nullptr)(found.status());
    std::vector<sockaddr_storage> addresses;
    for (const Address& address : *found) addresses.push_back(address.WithPort(port).storage());
    std::exchange(done, nullptr)(std::move(addresses));
  }

  uv_async_t wake = {};
  Resolver::Waiter waiter;
  uint16_t port = 0;
  Done done;
};

Lookup::Lookup(uv_loop_t* loop, const std::string& host, uint16_t port, Done done)
    : impl_(new Impl{{}, {host, nullptr, std::nullopt}, port, std::move(done)}) {
  CLUSTERKIT_CHECK(uv_async_init(loop, &impl_->wake, [](uv_async_t* handle) {
                     // An answered Lookup does not keep the loop alive.
                     uv_unref(reinterpret_cast<uv_handle_t*>(handle));
                     static_cast<Impl*>(handle->data)->OnAnswer();
                   }) == 0);
  impl_->wake.data = impl_;
  impl_->waiter.wake = &impl_->wake;
  if (IsPlausibleHost(host)) {
    Resolver::Instance().Join(&impl_->waiter);
  } else {
    impl_->waiter.found = absl::InvalidArgumentError("not a host name");
    uv_async_send(&impl_->wake);
  }
}

Lookup::~Lookup() {
  Resolver::Instance().Leave(&impl_->waiter);
  impl_->done = nullptr;
  uv_close(reinterpret_cast<uv_handle_t*>(&impl_->wake),
           [](uv_handle_t* handle) { delete static_cast<Impl*>(handle->data); });
}

}  // namespace clusterkit::uv
