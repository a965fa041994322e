#include "adapters/uv/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "adapters/uv/address.h"
#include "adapters/uv/dialer.h"
#include "adapters/uv/errors.h"

namespace clusterkit::uv {
namespace {

// Both say that the peer's side is gone. The reading side will find the same after all that had
// arrived before.
bool PeerIsGone(int error) { return error == UV_EPIPE || error == UV_ECONNRESET; }

}  // namespace

// The part of a frame that the system did not take at once.
struct Connection::Write {
  uv_write_t request;
  std::shared_ptr<Connection> connection;
  std::string prefix, frame;
  size_t sent = 0;

  size_t Remaining() const { return prefix.size() + frame.size() - sent; }
  std::array<uv_buf_t, 2> Buffers() {
    const size_t of_prefix = std::min(sent, prefix.size()), of_frame = sent - of_prefix;
    return {uv_buf_init(prefix.data() + of_prefix, prefix.size() - of_prefix),
            uv_buf_init(frame.data() + of_frame, frame.size() - of_frame)};
  }
};

std::shared_ptr<Connection> Connection::Open(uv_tcp_t* socket, LinkId link, Owner* owner,
                                             const Limits& limits,
                                             std::shared_ptr<ReadBuffer> read_buffer,
                                             std::unique_ptr<SecureChannel> channel) {
  std::shared_ptr<Connection> connection(
      new Connection(socket, link, owner, limits, std::move(read_buffer), std::move(channel)));
  connection->Start();
  return connection;
}

Connection::Connection(uv_tcp_t* socket, LinkId link, Owner* owner, const Limits& limits,
                       std::shared_ptr<ReadBuffer> read_buffer,
                       std::unique_ptr<SecureChannel> channel)
    : socket_(socket),
      link_(link),
      owner_(owner),
      limits_(limits),
      read_buffer_(std::move(read_buffer)),
      channel_(std::move(channel)),
      reader_(limits.max_first_frame_bytes, limits.max_frame_bytes),
      lines_(limits.max_frame_bytes) {
  socket_->data = this;
}

void Connection::Start() {
  // Neither matters enough to give up the link.
  uv_tcp_nodelay(socket_, 1);
  const int64_t seconds = std::clamp<int64_t>(absl::ToInt64Seconds(limits_.keepalive), 1, 32767);
  uv_tcp_keepalive(socket_, 1, static_cast<unsigned>(seconds));
  StartReading();
}

void Connection::SetReading(bool reading) {
  if (owner_ == nullptr || broken_ || input_ended_) return;
  if (std::exchange(paused_, !reading) == !reading) return;
  if (reading) return StartReading();
  uv_read_stop(stream());
}

void Connection::StartReading() {
  const int error = uv_read_start(
      stream(),
      [](uv_handle_t* handle, size_t, uv_buf_t* buffer) {
        ReadBuffer& shared = *static_cast<Connection*>(handle->data)->read_buffer_;
        *buffer = uv_buf_init(shared.data(), shared.size());
      },
      [](uv_stream_t* handle, ssize_t size, const uv_buf_t*) {
        static_cast<Connection*>(handle->data)->OnRead(size);
      });
  if (error != 0) BreakSoon(CauseOf(error), absl::UnavailableError(uv_strerror(error)));
}

void Connection::OnRead(ssize_t size) {
  // The owner may drop its reference during the callbacks.
  const std::shared_ptr<Connection> self = shared_from_this();
  if (size > 0) {
    const std::string_view bytes(read_buffer_->data(), static_cast<size_t>(size));
    return channel_ == nullptr ? Take(bytes) : Decrypt(bytes);
  }
  if (size == 0) return;  // Nothing to read after all.
  uv_read_stop(stream());
  const int error = write_error_ != 0 ? write_error_ : static_cast<int>(size);
  input_ended_ = true;
  if (error == UV_EOF && owner_->OnEndOfInput(link_)) return;
  const bool closed = error == UV_EOF && limits_.resets && HasGotFin();
  owner_->OnBroken(link_, closed ? LinkDownCause::kClosed : CauseOf(error),
                   absl::UnavailableError(uv_strerror(error)));
}

// A read also finds the end of the file after a reset, once another call has taken the error.
bool Connection::HasGotFin() const {
  uv_os_fd_t fd = -1;
  tcp_info info{};
  socklen_t size = sizeof info;
  return uv_fileno(reinterpret_cast<const uv_handle_t*>(socket_), &fd) == 0 &&
         getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         info.tcpi_state == TCP_CLOSE_WAIT;
}

void Connection::PrepareReset() {
  uv_os_fd_t fd = -1;
  if (owner_ == nullptr || uv_fileno(reinterpret_cast<uv_handle_t*>(socket_), &fd) != 0) return;
  const linger at_once{.l_onoff = 1, .l_linger = 0};
  setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

std::string Connection::LocalHost() const {
  const std::optional<Address> local = Address::Local(*socket_);
  return local ? local->Host() : std::string();
}

std::optional<clusterkit::Transport::LinkAddresses> Connection::Addresses() const {
  const std::optional<Address> local = Address::Local(*socket_), remote = Address::Peer(*socket_);
  if (!local || !remote) return std::nullopt;
  return clusterkit::Transport::LinkAddresses{{local->Host(), local->Port()},
                                       {remote->Host(), remote->Port()}};
}

void Connection::Take(std::string_view plain) { Deliver(plain); }

absl::StatusOr<std::optional<std::string_view>> Connection::NextFrame() {
  return limits_.framing == Framing::kLines ? lines_.Next() : reader_.Next();
}

void Connection::Decrypt(std::string_view bytes) {
  auto answer = std::make_unique<Write>();
  std::string plain;
  const absl::Status status = channel_->Receive(bytes, plain, answer->frame);
  if (!answer->frame.empty()) Submit(std::move(answer));
  if (!Deliver(plain) || status.ok()) return;
  uv_read_stop(stream());
  owner_->OnBroken(
      link_, absl::IsPermissionDenied(status) ? LinkDownCause::kUntrusted : LinkDownCause::kReset,
      status);
}

bool Connection::Deliver(std::string_view plain) {
  // Each call of the owner may close the connection, or break it by sending.
  const auto usable = [this] { return owner_ != nullptr && !broken_; };
  if (limits_.framing == Framing::kNone) {
    if (usable() && !plain.empty()) owner_->OnFrame(link_, plain);
    return usable();
  }
  limits_.framing == Framing::kLines ? lines_.Append(plain) : reader_.Append(plain);
  while (usable()) {
    const absl::StatusOr<std::optional<std::string_view>> frame = NextFrame();
    if (!frame.ok()) {
      uv_read_stop(stream());
      owner_->OnBadFrame(link_, frame.status());
      return false;
    }
    if (!frame->has_value()) return true;
    owner_->OnFrame(link_, **frame);
  }
  return false;
}

void Connection::Send(std::string frame) {
  if (owner_ == nullptr || broken_ || write_error_ != 0) return;
  const bool lines = limits_.framing == Framing::kLines;
  if ((frame.empty() && !lines) || frame.size() > limits_.max_frame_bytes) {
    return BreakSoon(LinkDownCause::kLocal,
                     absl::ResourceExhaustedError(absl::StrCat(
                         "a frame of ", frame.size(), " bytes cannot be sent; allowed are 1 to ",
                         limits_.max_frame_bytes)));
  }
  auto write = std::make_unique<Write>();
  if (lines) {
    frame += '\n';
  } else if (limits_.framing == Framing::kLengthPrefix) {
    AppendFramePrefix(frame.size(), write->prefix);
  }
  write->frame = std::move(frame);
  if (channel_ == nullptr || Encrypt(*write)) Submit(std::move(write));
}

bool Connection::Encrypt(Write& write) {
  const std::string plain = std::exchange(write.prefix, {}).append(write.frame);
  write.frame.clear();
  const absl::Status status = channel_->Send(plain, write.frame);
  if (!status.ok()) BreakSoon(LinkDownCause::kUntrusted, status);
  return status.ok();
}

void Connection::Submit(std::unique_ptr<Write> write) {
  if (queued_bytes_ == 0) {
    const std::array<uv_buf_t, 2> buffers = write->Buffers();
    const int sent = uv_try_write(stream(), buffers.data(), buffers.size());
    if (sent < 0 && sent != UV_EAGAIN) return OnWriteError(sent);
    write->sent = static_cast<size_t>(std::max(sent, 0));
    if (write->Remaining() == 0) return;
  } else if (queued_bytes_ + write->Remaining() > limits_.max_queue_bytes) {
    return BreakSoon(LinkDownCause::kOverflow,
                     absl::ResourceExhaustedError(absl::StrCat(
                         "more than ", limits_.max_queue_bytes, " bytes wait to be sent")));
  }
  Queue(std::move(write));
}

void Connection::Queue(std::unique_ptr<Write> write) {
  write->request.data = write.get();
  write->connection = shared_from_this();
  const std::array<uv_buf_t, 2> buffers = write->Buffers();
  const int error =
      uv_write(&write->request, stream(), buffers.data(), buffers.size(),
               [](uv_write_t* request, int status) {
                 const std::unique_ptr<Write> ended(static_cast<Write*>(request->data));
                 ended->connection->OnWritten(ended->Remaining(), status);
               });
  if (error != 0) return OnWriteError(error);
  queued_bytes_ += write->Remaining();
  static_cast<void>(write.release());  // The callback owns it.
}

void Connection::OnWritten(size_t size, int error) {
  queued_bytes_ -= size;
  if (error != 0 && owner_ != nullptr) OnWriteError(error);
}

void Connection::OnWriteError(int error) {
  if (write_error_ != 0 || broken_) return;
  write_error_ = error;
  if (!PeerIsGone(error)) BreakSoon(CauseOf(error), absl::UnavailableError(uv_strerror(error)));
}

void Connection::BreakSoon(LinkDownCause cause, absl::Status detail) {
  broken_ = true;
  cause_ = cause;
  detail_ = std::move(detail);
  uv_read_stop(stream());
  owner_->ReportSoon(link_);
}

void Connection::Report() {
  if (owner_ != nullptr && broken_) owner_->OnBroken(link_, cause_, detail_);
}

void Connection::Close() {
  if (owner_ == nullptr) return;
  owner_ = nullptr;
  // The peer would end the link at the channel's farewell, before it sees how TCP ends.
  if (channel_ != nullptr && queued_bytes_ == 0 && !limits_.resets) {
    std::string farewell;
    channel_->End(farewell);
    const uv_buf_t buffer = uv_buf_init(farewell.data(), static_cast<unsigned>(farewell.size()));
    if (!farewell.empty()) uv_try_write(stream(), &buffer, 1);
  }
  CloseAndDelete(socket_);
}

}  // namespace clusterkit::uv
