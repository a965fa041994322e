#include "kvserver/server/connection.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvserver/server/log.h"
#include "kvserver/server/server.h"
#include "kvserver/server/transaction.h"

namespace kv {
namespace {

// Room that a read into the connection's own buffer gets at least.
constexpr size_t kMinReadRoom = size_t{32} << 10;
// Empty buffers beyond this are given back: at once, or when the client has been idle.
constexpr size_t kKeepWhileActive = size_t{1} << 20;
constexpr size_t kKeepWhileIdle = size_t{4} << 10;
// Replies are written as soon as they reach this, also in the middle of a pipeline.
constexpr size_t kFlushBytes = size_t{256} << 10;
// Input that a blocked client may pile up before its socket is no longer read.
constexpr size_t kMaxInputWhileBlocked = size_t{1} << 20;
// Output that may wait for a client without output limit before its next request is served.
constexpr size_t kMaxOutputWaiting = kFlushBytes;
// Output that the kernel takes beyond what the client's window admits. Left to itself it takes
// megabytes for each client that does not read, and all others wait while they are copied.
constexpr int kMaxUnsentInKernel = kFlushBytes;
// Answers to a TLS client that asks for new keys again and again, and for nothing else.
constexpr size_t kMaxKeyAnswers = size_t{16} << 10;
// What "no limit" means for output: libuv takes a buffer of less than 4 GiB at once.
constexpr uint64_t kMaxOutput = uint64_t{2} << 30;

std::string FormatAddress(const sockaddr_storage& address) {
  char text[INET6_ADDRSTRLEN] = "?";
  if (address.ss_family == AF_INET6) {
    const auto& v6 = reinterpret_cast<const sockaddr_in6&>(address);
    inet_ntop(AF_INET6, &v6.sin6_addr, text, sizeof(text));
    return absl::StrCat("[", text, "]:", ntohs(v6.sin6_port));
  }
  const auto& v4 = reinterpret_cast<const sockaddr_in&>(address);
  inet_ntop(AF_INET, &v4.sin_addr, text, sizeof(text));
  return absl::StrCat(text, ":", ntohs(v4.sin_port));
}

// Finds out within about two intervals that a peer is gone without a word, as in Redis.
void SetKeepalive(int fd, int seconds) {
  constexpr int kProbes = 3;
  const int options[][2] = {{TCP_KEEPIDLE, seconds},
                            {TCP_KEEPINTVL, std::max(seconds / kProbes, 1)},
                            {TCP_KEEPCNT, kProbes}};
  const int on = 1;
  setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
  for (const auto& [name, value] : options) {
    setsockopt(fd, IPPROTO_TCP, name, &value, sizeof(value));
  }
}

Connection& Of(void* handle_data) { return *static_cast<Connection*>(handle_data); }

}  // namespace

std::string PeerAddress(const uv_tcp_t& socket) {
  sockaddr_storage address = {};
  int size = sizeof(address);
  const int error = uv_tcp_getpeername(&socket, reinterpret_cast<sockaddr*>(&address), &size);
  return error == 0 ? FormatAddress(address) : "";
}

void DescribeSocket(const uv_tcp_t& socket, Client& client) {
  uv_fileno(reinterpret_cast<const uv_handle_t*>(&socket), &client.fd);
  client.address = PeerAddress(socket);
  sockaddr_storage address = {};
  int size = sizeof(address);
  if (uv_tcp_getsockname(&socket, reinterpret_cast<sockaddr*>(&address), &size) == 0) {
    client.local_address = FormatAddress(address);
  }
}

Connection::Connection(Server& server, ClientId id, uv_tcp_t* socket,
                       std::unique_ptr<clusterkit::SecureChannel> channel)
    : server_(server), client_(id), socket_(socket), channel_(std::move(channel)) {
  socket->data = this;
  write_.data = this;
  uv_tcp_nodelay(socket, 1);
  DescribeSocket(*socket, client_);
  setsockopt(client_.fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kMaxUnsentInKernel,
             sizeof(kMaxUnsentInKernel));
  const auto keepalive_seconds = static_cast<int>(server.config_.tcp_keepalive);
  if (keepalive_seconds > 0) SetKeepalive(client_.fd, keepalive_seconds);
}

void Connection::Start(std::string said) {
  StartReading();
  if (!said.empty()) Receive(said.data(), said.size());
  // The client may have ended already.
  if (channel_ != nullptr && !closing_) Decrypt({});
}

void Connection::StartReading() {
  if (closing_ || ended_ || std::exchange(reading_, true)) return;
  uv_read_start(stream(), OnAllocate, OnRead);
}

// --- Input ---

void Connection::OnAllocate(uv_handle_t* handle, size_t /*suggested*/, uv_buf_t* buffer) {
  Connection& self = Of(handle->data);
  if (self.input_.size() == 0 || self.channel_ != nullptr) {
    std::vector<char>& shared = self.server_.read_buffer_;
    *buffer = uv_buf_init(shared.data(), static_cast<unsigned>(shared.size()));
    return;
  }
  if (self.input_.room() < kMinReadRoom) self.input_.Reserve(self.RoomWanted());
  *buffer = uv_buf_init(self.input_.end(), static_cast<unsigned>(self.input_.room()));
}

// Room for the rest of an unfinished request, but at most as much as was received of it: an
// announced size alone gets no memory. Grows with what is there, whatever that is, so that not all
// of it is moved for each piece that comes.
size_t Connection::RoomWanted() const {
  constexpr size_t kGrowth = 4;
  const size_t stored = input_.size();
  const size_t missing = std::max(parser_.bytes_wanted(), stored) - stored;
  return std::max({kMinReadRoom, std::min(missing, stored), stored / kGrowth});
}

void Connection::OnRead(uv_stream_t* stream, ssize_t size, const uv_buf_t* buffer) {
  if (size == 0) return;  // EAGAIN
  Connection& self = Of(stream->data);
  if (size == UV_EOF) {
    self.OnEnd();
  } else if (size < 0) {
    self.Close();
  } else if (self.channel_ != nullptr) {
    self.Decrypt(std::string_view(buffer->base, static_cast<size_t>(size)));
  } else {
    self.Receive(buffer->base, static_cast<size_t>(size));
  }
}

void Connection::Decrypt(std::string_view bytes) {
  std::string plain;
  const absl::Status status = channel_->Receive(bytes, plain, key_answers_);
  if (!plain.empty()) Receive(plain.data(), plain.size());
  if (!closing_ && key_answers_.size() > kMaxKeyAnswers) {
    Log(LogLevel::kWarning,
        absl::StrCat("Closing client that only asks for new keys of TLS: ", client_.address));
    return Close();
  }
  if (status.ok() || closing_) return;
  if (absl::IsOutOfRange(status)) {
    uv_read_stop(stream());
    return OnEnd();
  }
  Log(LogLevel::kVerbose,
      absl::StrCat("Closing client ", client_.address, ": ", absl::string_view(status.message())));
  Close();
}

void Connection::Receive(char* bytes, size_t size) {
  server_.UpdateClock();
  server_.stats_.input_bytes += size;
  client_.last_active_ms = server_.keyspace_.now_ms();
  if (client_.close_after_reply) return;
  if (input_.size() == 0) {
    const std::string_view input(bytes, size);
    const size_t served = Serve(input);
    if (served < size) {
      input_.Append(input.substr(served));
      input_.Reserve(RoomWanted());
    }
    client_.pending_input_bytes = input_.size();
  } else {
    if (channel_ == nullptr) {
      input_.Commit(size);  // It was read to where it belongs.
    } else {
      input_.Append({bytes, size});
    }
    TakeUpInput();
  }
}

void Connection::TakeUpInput() {
  if (serving_ || closing_) return;
  input_.Consume(Serve(input_.bytes()));
  client_.pending_input_bytes = input_.size();
  if (closing_) return;
  if (input_.size() == 0 && input_.capacity() > kKeepWhileActive) input_.Release();
  if (ended_) return CloseIfAnswered();
  StartReading();
  const Config& config = server_.config_;
  const auto limit = static_cast<size_t>(config.client_query_buffer_limit) +
                     static_cast<size_t>(config.proto_max_bulk_len);
  // Of one that may wait for ever the end must be seen: it is read on, up to the limit.
  const bool waits = (client_.blocked && client_.when_unblocked == nullptr) || client_.held;
  if (waits && input_.size() > kMaxInputWhileBlocked) {
    uv_read_stop(stream());
    reading_ = false;
  } else if (input_.size() > limit) {
    Log(LogLevel::kWarning,
        absl::StrCat("Closing client that reached max query buffer length: ", client_.address));
    Close();
  }
}

void Connection::OnEnd() {
  ended_ = true;
  reading_ = false;
  if (client_.kind != ClientKind::kNormal) return Close();
  CloseIfAnswered();
}

void Connection::CloseIfAnswered() {
  // What may never come must not be kept from those who are still here.
  if (client_.when_unblocked != nullptr) return Close();
  if (client_.blocked || client_.held || WaitsForReader(input_.size())) return;
  client_.close_after_reply = true;
  server_.ScheduleFlush(this);
}

void Connection::ReleaseSpareMemory() {
  if (input_.size() == 0 && input_.capacity() > kKeepWhileIdle) input_.Release();
  if (client_.reply.empty() && client_.reply.capacity() > kKeepWhileIdle) {
    std::string().swap(client_.reply);
  }
}

// Whoever does not read gets nothing new to read: memory is taken for about as much as the client
// sent, whatever it asks for. Its requests are read on, because many clients send all of theirs
// before they read. With limits, output is what they allow, as in Redis.
bool Connection::WaitsForReader(size_t unserved) {
  stopped_for_output_ = false;
  if (output_bytes() <= std::max(kMaxOutputWaiting, unserved)) return false;
  const OutputLimit& limit = Limit();
  stopped_for_output_ =
      client_.kind == ClientKind::kNormal && limit.hard_bytes == 0 && limit.soft_bytes == 0;
  return stopped_for_output_;
}

size_t Connection::Serve(std::string_view input) {
  RequestParser::Limits limits;
  limits.max_bulk_bytes = server_.config_.proto_max_bulk_len;
  size_t served = 0;
  serving_ = true;
  while (!client_.blocked && !client_.held && !client_.close_after_reply) {
    if (client_.reply.size() >= kFlushBytes) server_.FlushOne(this);
    if (closing_ || WaitsForReader(input.size() - served)) break;
    limits.authenticated = !server_.executor_.NeedsPassword(client_);
    const RequestParser::Result result = parser_.Next(input.substr(served), limits);
    if (result == RequestParser::Result::kNeedMore) break;
    if (result == RequestParser::Result::kError) {
      FailProtocol();
      break;
    }
    if (!parser_.args().empty() &&
        server_.executor_.Execute(client_, parser_.args()) == Executor::Outcome::kHeld) {
      break;
    }
    served += parser_.consumed();
  }
  server_.stats_.calls.Stop();
  serving_ = false;
  if (client_.close_after_reply || closing_) served = input.size();
  if (!closing_ && (!client_.reply.empty() || client_.close_after_reply)) {
    server_.ScheduleFlush(this);
  }
  return served;
}

void Connection::FailProtocol() {
  ReplyWriter(&client_.reply, client_.protocol)
      .Error(absl::StrCat("ERR Protocol error: ", parser_.error()));
  Log(LogLevel::kVerbose,
      absl::StrCat("Protocol error (", parser_.error(), ") from client: ", client_.address));
  client_.close_after_reply = true;
}

size_t Connection::memory_bytes() const {
  const size_t queued = client_.transaction == nullptr ? 0 : client_.transaction->queue.bytes();
  return sizeof(*this) + input_.capacity() + queued + client_.waiting_bytes +
         client_.reply.capacity() + writing_.capacity();
}

// --- Output ---

bool Connection::Encrypt() {
  if (!client_.reply.empty() && !channel_->Send(client_.reply, key_answers_).ok()) return false;
  client_.reply = std::exchange(key_answers_, {});
  return true;
}

void Connection::Flush() {
  if (closing_ || !writing_.empty()) return;
  if (channel_ != nullptr && !Encrypt()) return Close();
  // The reply of a transaction that waits in its middle is still to come.
  if (!client_.in_exec()) {
    client_.unacknowledged_writes = client_.leased_replies = client_.safe_replies = false;
  }
  std::string& reply = client_.reply;
  if (!reply.empty()) {
    uv_buf_t buffer = uv_buf_init(reply.data(), static_cast<unsigned>(reply.size()));
    const int written = uv_try_write(stream(), &buffer, 1);
    if (written < 0 && written != UV_EAGAIN) return Close();
    const size_t sent = written < 0 ? 0 : static_cast<size_t>(written);
    server_.stats_.output_bytes += sent;
    if (sent < reply.size()) return WriteLater(sent);
    reply.clear();
    if (reply.capacity() > kKeepWhileActive) std::string().swap(reply);
  }
  if (client_.close_after_reply) return Close();
  // The gate held the replies back until now, and the requests behind them waited for that.
  if (std::exchange(stopped_for_output_, false)) TakeUpInput();
}

void Connection::WriteLater(size_t sent) {
  writing_ = std::exchange(client_.reply, std::string());
  client_.pending_output_bytes = writing_.size() - sent;
  uv_buf_t buffer =
      uv_buf_init(writing_.data() + sent, static_cast<unsigned>(client_.pending_output_bytes));
  if (uv_write(&write_, stream(), &buffer, 1, OnWritten) == 0) return;
  writing_.clear();
  Close();
}

void Connection::OnWritten(uv_write_t* request, int status) {
  Connection& self = Of(request->data);
  self.server_.stats_.output_bytes += self.client_.pending_output_bytes;
  std::string().swap(self.writing_);
  self.client_.pending_output_bytes = 0;
  if (status < 0) return self.Close();
  if (self.closing_) return;
  self.server_.FlushOne(&self);
  // At the end of the input there is nothing more to serve, but perhaps all has been answered now.
  if (!self.closing_ && (self.input_.size() > 0 || self.ended_)) self.TakeUpInput();
}

const OutputLimit& Connection::Limit() const {
  const Config& config = server_.config_;
  if (client_.kind == ClientKind::kReplica) return config.output_limit_replica;
  return client_.subscriptions != nullptr ? config.output_limit_pubsub : config.output_limit_normal;
}

bool Connection::OutputTooLarge() const {
  const uint64_t hard = client_.kind == ClientKind::kReplica
                            ? server_.config_.replica_output_limit()
                            : Limit().hard_bytes;
  return output_bytes() > (hard == 0 ? kMaxOutput : std::min(hard, kMaxOutput));
}

bool Connection::CloseIfOutputTooLarge() {
  const OutputLimit& limit = Limit();
  const size_t size = output_bytes();
  const int64_t now_ms = server_.keyspace_.now_ms();
  bool close = OutputTooLarge();
  if (limit.soft_bytes == 0 || size <= limit.soft_bytes) {
    over_soft_limit_since_ms_ = 0;
  } else if (over_soft_limit_since_ms_ == 0) {
    over_soft_limit_since_ms_ = now_ms;
  } else if (now_ms - over_soft_limit_since_ms_ > limit.soft_seconds * 1000) {
    close = true;
  }
  if (!close) return false;
  Log(LogLevel::kWarning,
      absl::StrCat("Client ", client_.address, " closed: its output buffer holds ", size,
                   " bytes, more than client-output-buffer-limit allows"));
  Close();
  return true;
}

void Connection::Close() {
  if (closing_) return;
  if (client_.in_exec() && client_.blocked && !server_.stopped_) {
    // A transaction runs to its end, whether or not somebody waits for its reply.
    client_.close_after_reply = true;
    uv_read_stop(stream());
    return;
  }
  closing_ = true;
  if (channel_ != nullptr && writing_.empty()) {
    std::string farewell;
    channel_->End(farewell);
    uv_buf_t buffer = uv_buf_init(farewell.data(), static_cast<unsigned>(farewell.size()));
    if (!farewell.empty()) uv_try_write(stream(), &buffer, 1);
  }
  server_.Remove(this);
  uv_close(reinterpret_cast<uv_handle_t*>(socket_.get()),
           [](uv_handle_t* handle) { delete static_cast<Connection*>(handle->data); });
}

}  // namespace kv
