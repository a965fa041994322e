#include "adapters/uv/dialer.h"

#include <sys/socket.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/uv/errors.h"
#include "base/check.h"
#include "clusterkit/describe.h"

namespace clusterkit::uv {
namespace {

// How long an address has to itself, unless the timeout is too short for that (RFC 8305).
constexpr uint64_t kHeadStartMs = 250;
// Of one dial. A further attempt ends the oldest.
constexpr size_t kMaxAttempts = 8;

// TCP can connect a socket to itself: a dial to a free port of this machine may get that very
// port as its own. Nobody listens there.
bool ConnectedToItself(const uv_tcp_t& socket) {
  const std::optional<Address> local = Address::Local(socket), peer = Address::Peer(socket);
  return local && peer && local->Port() == peer->Port() && local->Host() == peer->Host();
}

}  // namespace

// Requests outlive their Dialer's interest in them, but not the Dialer.
struct Dialer::Attempt {
  uv_connect_t request;
  std::shared_ptr<Dialer> dialer;
};

void CloseAndDelete(uv_tcp_t* socket) {
  uv_close(reinterpret_cast<uv_handle_t*>(socket),
           [](uv_handle_t* handle) { delete reinterpret_cast<uv_tcp_t*>(handle); });
}

std::shared_ptr<Dialer> Dialer::Start(uv_loop_t* loop, const Endpoint& to, absl::Duration timeout,
                                      Done done) {
  std::shared_ptr<Dialer> dialer(new Dialer(loop, to, timeout, std::move(done)));
  dialer->self_ = dialer;
  dialer->Begin();
  return dialer;
}

Dialer::Dialer(uv_loop_t* loop, const Endpoint& to, absl::Duration timeout, Done done)
    : loop_(loop), to_(to), timeout_(timeout), done_(std::move(done)) {
  CLUSTERKIT_CHECK(uv_timer_init(loop, &timer_) == 0);
  timer_.data = this;
}

void Dialer::Begin() {
  const int64_t ms = absl::ToInt64Milliseconds(absl::Ceil(timeout_, absl::Milliseconds(1)));
  uv_update_time(loop_);  // libuv counts from its cached time.
  // That time is rounded down, and may be of a clock that lags by another millisecond.
  deadline_ms_ = uv_now(loop_) + 2 + static_cast<uint64_t>(std::max<int64_t>(ms, 1));
  StartTimer(MsLeft());
  if (!IsPlausibleHost(to_.host) || to_.port == 0) {
    return FailSoon(LinkDownCause::kLocal, InvalidEndpoint("dial", to_, "not an address"));
  }
  if (std::optional<Address> literal = Address::FromLiteral(to_.host, to_.port)) {
    addresses_.push_back(*literal);
    return TryNext();
  }
  lookup_.emplace(loop_, to_.host, to_.port,
                  [this](const Lookup::Answer& answer) { OnResolved(answer); });
}

void Dialer::OnResolved(const Lookup::Answer& answer) {
  lookup_.reset();
  if (!answer.ok()) {
    return FailSoon(LinkDownCause::kLocal,
                    absl::UnavailableError(
                        absl::StrCat("resolve ", Describe(to_), ": ", answer.status().message())));
  }
  for (const sockaddr_storage& address : *answer) addresses_.emplace_back(address);
  TryNext();
}

void Dialer::TryNext() {
  while (next_address_ < addresses_.size()) {
    const Address& address = addresses_[next_address_++];
    auto* socket = new uv_tcp_t;
    CLUSTERKIT_CHECK(uv_tcp_init(loop_, socket) == 0);
    auto attempt = std::make_unique<Attempt>();
    attempt->request.data = attempt.get();
    attempt->dialer = shared_from_this();
    const int error = uv_tcp_connect(
        &attempt->request, socket, address.get(), [](uv_connect_t* request, int status) {
          const std::unique_ptr<Attempt> ended(static_cast<Attempt*>(request->data));
          // A closed socket's callback belongs to an attempt given up.
          if (status == UV_ECANCELED) return;
          ended->dialer->OnConnected(reinterpret_cast<uv_tcp_t*>(request->handle), status);
        });
    if (error != 0) {
      last_error_ = error;
      CloseAndDelete(socket);
      continue;
    }
    static_cast<void>(attempt.release());  // The callback owns it.
    sockets_.push_back(socket);
    if (sockets_.size() > kMaxAttempts) {
      CloseAndDelete(sockets_.front());
      sockets_.erase(sockets_.begin());
    }
    const size_t waiting = addresses_.size() - next_address_;
    return StartTimer(waiting == 0 ? MsLeft() : std::min(kHeadStartMs, MsLeft() / (waiting + 1)));
  }
  if (!sockets_.empty()) return StartTimer(MsLeft());
  FailSoon(CauseOf(last_error_), UnavailableOf("dial", to_, last_error_));
}

void Dialer::OnConnected(uv_tcp_t* socket, int error) {
  if (std::erase(sockets_, socket) == 0) return;
  if (error == 0 && ConnectedToItself(*socket)) error = UV_ECONNREFUSED;
  if (error == 0) return Finish({socket, LinkDownCause::kLocal, {}});
  CloseAndDelete(socket);
  last_error_ = error;
  if (next_address_ < addresses_.size() || !sockets_.empty()) return TryNext();
  Finish({nullptr, CauseOf(error), UnavailableOf("dial", to_, error)});
}

void Dialer::StartTimer(uint64_t ms) {
  uv_timer_start(
      &timer_, [](uv_timer_t* handle) { static_cast<Dialer*>(handle->data)->OnTimer(); }, ms, 0);
}

uint64_t Dialer::MsLeft() const { return deadline_ms_ - std::min(deadline_ms_, uv_now(loop_)); }

void Dialer::OnTimer() {
  if (!failure_.ok()) return Finish({nullptr, failure_cause_, failure_});
  if (!lookup_ && MsLeft() > 0) return TryNext();
  Finish({nullptr, LinkDownCause::kTimeout,
          absl::UnavailableError(absl::StrCat("dial ", Describe(to_), ": no answer ",
                                              lookup_ ? "from the name server " : "", "within ",
                                              absl::FormatDuration(timeout_)))});
}

void Dialer::FailSoon(LinkDownCause cause, absl::Status error) {
  failure_cause_ = cause;
  failure_ = std::move(error);
  StartTimer(0);
}

void Dialer::Finish(const Outcome& outcome) {
  Done done = std::exchange(done_, nullptr);
  Cancel();
  std::move(done)(outcome);
}

void Dialer::Cancel() {
  done_ = nullptr;
  lookup_.reset();
  for (uv_tcp_t* socket : std::exchange(sockets_, {})) CloseAndDelete(socket);
  auto* timer = reinterpret_cast<uv_handle_t*>(&timer_);
  if (uv_is_closing(timer)) return;
  uv_close(timer, [](uv_handle_t* handle) { static_cast<Dialer*>(handle->data)->self_.reset(); });
}

}  // namespace clusterkit::uv
