#include "client/connection.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/os/shortage.h"
#include "adapters/os/standard_files.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"
#include "clusterkit/time.h"

namespace clusterkit::client {
namespace {

constexpr size_t kReadBytes = size_t{64} << 10;

Instant SteadyNow() {
  return {absl::FromChrono(std::chrono::steady_clock::now().time_since_epoch())};
}

absl::Status SocketError(int number) { return absl::UnavailableError(os::ErrorText(number)); }

}  // namespace

class Connection::Impl {
 public:
  Impl(Endpoint address, StreamRole role, SecureChannels* security, absl::Duration timeout)
      : address_(std::move(address)),
        timeout_(timeout),
        stream_(FramedStream::Dial(role, security, unsent_)) {}
  ~Impl() { CloseSocket(); }

  absl::Status Open() {
    const Instant deadline = SteadyNow() + timeout_;
    CLUSTERKIT_RETURN_IF_ERROR(Connect(deadline));
    while (true) {
      CLUSTERKIT_RETURN_IF_ERROR(Flush(deadline));
      if (stream_.ready()) return absl::OkStatus();
      CLUSTERKIT_RETURN_IF_ERROR(Read(deadline));
      CLUSTERKIT_RETURN_IF_ERROR(ended_);
    }
  }

  absl::Status Send(std::string_view frame) {
    CLUSTERKIT_RETURN_IF_ERROR(ended_);
    CLUSTERKIT_RETURN_IF_ERROR(stream_.Send(frame, unsent_));
    return Flush(SteadyNow() + timeout_);
  }

  absl::StatusOr<std::string> Receive(absl::Duration timeout) {
    const Instant deadline = SteadyNow() + timeout;
    while (true) {
      CLUSTERKIT_ASSIGN_OR_RETURN(const std::optional<std::string_view> frame, stream_.Next());
      if (frame) {
        std::string whole(*frame);
        if (whole.size() > kReadBytes) stream_.Trim();
        return whole;
      }
      CLUSTERKIT_RETURN_IF_ERROR(ended_);
      CLUSTERKIT_RETURN_IF_ERROR(Read(deadline));
    }
  }

  absl::Status WithAddress(const absl::Status& status) const {
    if (status.ok()) return status;
    return {status.code(), absl::StrCat(Describe(address_), ": ", status.message())};
  }

 private:
  absl::Status Connect(Instant deadline) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    const std::string port = absl::StrCat(address_.port);
    if (const int error = getaddrinfo(address_.host.c_str(), port.c_str(), &hints, &found)) {
      return error == EAI_SYSTEM ? SocketError(errno) : absl::UnavailableError(gai_strerror(error));
    }
    const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(found, freeaddrinfo);
    absl::Status status;
    for (const addrinfo* next = found; next != nullptr; next = next->ai_next) {
      // An address that is silent leaves time for those after it.
      const Instant now = SteadyNow();
      status = ConnectTo(*next, next->ai_next == nullptr ? deadline : now + (deadline - now) / 2);
      if (status.ok()) break;
    }
    return status;
  }

  absl::Status ConnectTo(const addrinfo& address, Instant deadline) {
    CloseSocket();
    os::ReserveStandardFiles();
    socket_ = socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (socket_ < 0) return SocketError(errno);
    const int on = 1;
    setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (connect(socket_, address.ai_addr, address.ai_addrlen) == 0) return absl::OkStatus();
    if (errno != EINPROGRESS && errno != EINTR) return SocketError(errno);
    CLUSTERKIT_RETURN_IF_ERROR(Await(POLLOUT, deadline));
    int error = 0;
    socklen_t size = sizeof(error);
    if (getsockopt(socket_, SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
    return error == 0 ? absl::OkStatus() : SocketError(error);
  }

  absl::Status Await(int16_t events, Instant deadline) const {
    while (true) {
      const absl::Duration left =
          std::clamp(deadline - SteadyNow(), absl::ZeroDuration(), absl::Hours(1));
      const int64_t ms = absl::ToInt64Milliseconds(absl::Ceil(left, absl::Milliseconds(1)));
      pollfd watched{socket_, events, 0};
      const int ready = poll(&watched, 1, static_cast<int>(ms));
      if (ready > 0) return absl::OkStatus();
      if (ready < 0 && errno != EINTR) return SocketError(errno);
      if (SteadyNow() >= deadline) return absl::DeadlineExceededError("no answer in time");
    }
  }

  absl::Status Flush(Instant deadline) {
    const std::string bytes = std::exchange(unsent_, {});
    for (std::string_view rest = bytes; !rest.empty();) {
      CLUSTERKIT_RETURN_IF_ERROR(Await(POLLOUT, deadline));
      const ssize_t sent = send(socket_, rest.data(), rest.size(), MSG_NOSIGNAL);
      if (sent < 0 && errno != EAGAIN && errno != EINTR) return SocketError(errno);
      if (sent > 0) rest.remove_prefix(static_cast<size_t>(sent));
    }
    return absl::OkStatus();
  }

  // The end of the stream goes to `ended_`, since frames may have come before it.
  absl::Status Read(Instant deadline) {
    CLUSTERKIT_RETURN_IF_ERROR(Await(POLLIN, deadline));
    char buffer[kReadBytes];
    const ssize_t got = recv(socket_, buffer, sizeof(buffer), 0);
    if (got > 0) {
      ended_ = stream_.Receive({buffer, static_cast<size_t>(got)}, unsent_);
    } else if (got == 0) {
      ended_ = absl::UnavailableError("the server has closed the connection");
    } else if (errno != EAGAIN && errno != EINTR) {
      ended_ = SocketError(errno);
    }
    return absl::OkStatus();
  }

  void CloseSocket() {
    if (socket_ >= 0) close(std::exchange(socket_, -1));
  }

  const Endpoint address_;
  const absl::Duration timeout_;
  int socket_ = -1;
  std::string unsent_;
  FramedStream stream_;
  absl::Status ended_;  // Not OK: nothing more will arrive.
};

Connection::Connection(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Connection::~Connection() = default;

absl::StatusOr<std::unique_ptr<Connection>> Connection::Open(const Endpoint& address,
                                                             StreamRole role,
                                                             SecureChannels* security,
                                                             absl::Duration timeout) {
  auto impl = std::make_unique<Impl>(address, role, security, timeout);
  CLUSTERKIT_RETURN_IF_ERROR(impl->WithAddress(impl->Open()));
  return std::unique_ptr<Connection>(new Connection(std::move(impl)));
}

absl::Status Connection::Send(std::string_view frame) {
  return impl_->WithAddress(impl_->Send(frame));
}

absl::StatusOr<std::string> Connection::Receive(absl::Duration timeout) {
  absl::StatusOr<std::string> frame = impl_->Receive(timeout);
  if (!frame.ok()) return impl_->WithAddress(frame.status());
  return frame;
}

}  // namespace clusterkit::client
