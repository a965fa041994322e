#include "kvserver/replication/replica.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvserver/server/connection.h"
#include "kvserver/server/log.h"
#include "kvserver/server/loop_handles.h"
#include "kvserver/server/persistence.h"
#include "kvserver/server/server.h"

namespace kv {
namespace {

constexpr size_t kReadRoom = 64 * 1024;
// A little less than the second that may lie between two calls of Cron.
constexpr int64_t kAckIntervalMs = 950;
constexpr int64_t kFirstCostlyRetryMs = 25;
constexpr int64_t kLastCostlyRetryMs = 10'000;
constexpr int64_t kForgiveMs = 60'000;

bool ParseAddress(const clusterkit::Endpoint& endpoint, sockaddr_storage* out) {
  return uv_ip4_addr(endpoint.host.c_str(), endpoint.port, reinterpret_cast<sockaddr_in*>(out)) ==
             0 ||
         uv_ip6_addr(endpoint.host.c_str(), endpoint.port, reinterpret_cast<sockaddr_in6*>(out)) ==
             0;
}

std::string Name(const clusterkit::Endpoint& endpoint) {
  return absl::StrCat(endpoint.host, ":", endpoint.port);
}

}  // namespace

struct ReplicationReplica::Socket {
  uv_tcp_t tcp;
  uv_connect_t connect;
  ReplicationReplica* replica;  // null once it has let go
};

ReplicationReplica::ReplicationReplica(Server& server, const DataState& data, Owner& owner)
    : server_(server), data_(data), owner_(owner), client_(server.NewClientId()) {
  client_.kind = ClientKind::kPrimary;
}

ReplicationReplica::~ReplicationReplica() { CloseSocket(); }

std::string_view ReplicationReplica::StateText() const {
  constexpr std::string_view kTexts[] = {"none",      "connect", "connecting",
                                         "handshake", "sync",    "connected"};
  return kTexts[static_cast<size_t>(state_)];
}

ReplicationReplica::Incoming::Incoming(bool slot_index) : keyspace(slot_index), decoder(&keyspace) {
  keyspace.set_expiry_mode(ExpiryMode::kIgnore);
}

// --- Connection ---

void ReplicationReplica::Start() {
  CloseSocket();
  if (state_ == State::kConnected) down_since_ms_ = NowMs();
  state_ = State::kConnect;
  retry_delay_ms_ = 0;
  lookups_ = 0;
  Connect();
}

void ReplicationReplica::Stop() {
  CloseSocket();
  state_ = State::kNone;
  heard_ms_.reset();
}

void ReplicationReplica::CloseSocket() {
  input_.clear();
  consumed_ = 0;
  uncounted_.clear();
  stopped_short_ = false;
  DiscardTransaction(client_);
  if (incoming_ != nullptr) server_.keyspace().Discard(incoming_->keyspace);
  incoming_.reset();
  stream_id_.clear();
  channel_.reset();
  server_.SetPrimaryLink(nullptr, nullptr);
  lookup_.reset();
  if (socket_ == nullptr) return;
  Socket* socket = std::exchange(socket_, nullptr);
  socket->replica = nullptr;
  uv_close(reinterpret_cast<uv_handle_t*>(&socket->tcp),
           [](uv_handle_t* handle) { delete static_cast<Socket*>(handle->data); });
}

void ReplicationReplica::Fail(std::string_view why) {
  std::string text = absl::StrCat("Connection with primary ", Name(peer_), " failed: ");
  Log(Repeated() ? LogLevel::kVerbose : LogLevel::kWarning, text.append(why));
  CloseSocket();
  if (state_ == State::kConnected) down_since_ms_ = NowMs();
  // At once after a link that worked: only the connection may have broken.
  const bool worked = state_ == State::kConnected;
  state_ = State::kConnect;
  retry_at_ms_ = NowMs() + (worked ? 0 : retry_delay_ms_);
  retry_delay_ms_ = std::clamp(2 * retry_delay_ms_, kFirstRetryMs, kLastRetryMs);
  owner_.OnLinkDown();
}

void ReplicationReplica::FailAtCost(std::string_view why) {
  const int64_t now_ms = NowMs();
  if (now_ms - costly_failure_ms_ > kForgiveMs) costly_failures_ = 0;
  costly_failure_ms_ = now_ms;
  retry_delay_ms_ = 0;  // So that the log tells it.
  Fail(why);
  retry_at_ms_ = now_ms + std::min(kLastCostlyRetryMs, kFirstCostlyRetryMs << costly_failures_);
  if (costly_failures_ < 10) ++costly_failures_;
}

void ReplicationReplica::Connect() {
  peer_ = owner_.PrimaryAddress();
  sockaddr_storage address = {};
  if (peer_.host.empty()) {
    retry_at_ms_ = NowMs() + kFirstRetryMs;
    return;
  }
  state_ = State::kConnecting;
  last_io_ms_ = NowMs();
  if (!ParseAddress(peer_, &address)) return LookUp();
  ConnectTo(reinterpret_cast<const sockaddr*>(&address));
}

void ReplicationReplica::LookUp() {
  using clusterkit::uv::Lookup;
  lookup_ = std::make_unique<Lookup>(
      server_.loop(), peer_.host, peer_.port, [this](const Lookup::Answer& found) {
        lookup_.reset();
        if (!found.ok()) return Fail(std::string(found.status().message()));
        // With each try the next one.
        ConnectTo(reinterpret_cast<const sockaddr*>(&(*found)[lookups_++ % found->size()]));
      });
}

void ReplicationReplica::ConnectTo(const sockaddr* address) {
  socket_ = new Socket{{}, {}, this};
  uv_tcp_init(server_.loop(), &socket_->tcp);
  socket_->tcp.data = socket_;
  socket_->connect.data = socket_;
  uv_tcp_nodelay(&socket_->tcp, 1);
  const int error = uv_tcp_connect(&socket_->connect, &socket_->tcp, address,
                                   [](uv_connect_t* request, int status) {
                                     auto* socket = static_cast<Socket*>(request->data);
                                     if (socket->replica == nullptr) return;
                                     socket->replica->OnConnected(status);
                                   });
  if (error != 0) Fail(uv_strerror(error));
}

void ReplicationReplica::OnConnected(int status) {
  if (status != 0) return Fail(uv_strerror(status));
  Log(Repeated() ? LogLevel::kVerbose : LogLevel::kNotice,
      absl::StrCat("PRIMARY <-> REPLICA sync started with ", Name(peer_)));
  uv_tcp_keepalive(&socket_->tcp, 1, 60);
  DescribeSocket(socket_->tcp, client_);
  state_ = State::kHandshake;
  channel_ = server_.security().Dial();
  if (channel_ == nullptr) {
    SendHandshake();
  } else {
    Decrypt({});  // Begins that of TLS; ours, with the password, comes after it.
  }
  if (socket_ != nullptr) StartReading();
}

void ReplicationReplica::Decrypt(std::string_view bytes) {
  const Socket* socket = socket_;  // Is let go of when the connection ends.
  const bool was_ready = channel_->ready();
  filled_ = input_.size();
  std::string wire;
  const absl::Status status = channel_->Receive(bytes, input_, wire);
  if (!wire.empty()) Write(std::move(wire));
  if (socket->replica != nullptr && status.ok() && !was_ready && channel_->ready()) SendHandshake();
  // A primary that ends says its last words together with its farewell.
  if (socket->replica != nullptr) OnRead(static_cast<ssize_t>(input_.size() - filled_));
  if (socket->replica == nullptr || status.ok()) return;
  Fail({status.message().data(), status.message().size()});
}

void ReplicationReplica::StartReading() {
  uv_read_start(
      reinterpret_cast<uv_stream_t*>(&socket_->tcp),
      [](uv_handle_t* handle, size_t, uv_buf_t* buffer) {
        ReplicationReplica* self = static_cast<Socket*>(handle->data)->replica;
        if (self == nullptr) {
          *buffer = uv_buf_init(nullptr, 0);
          return;
        }
        if (self->channel_ != nullptr) {
          self->encrypted_.resize(kReadRoom);
          *buffer = uv_buf_init(self->encrypted_.data(), kReadRoom);
          return;
        }
        // Straight behind what is there, so that a large value is not copied twice.
        const size_t size = self->input_.size();
        self->filled_ = size;
        self->input_.resize(size + kReadRoom);
        *buffer = uv_buf_init(self->input_.data() + size, kReadRoom);
      },
      [](uv_stream_t* stream, ssize_t size, const uv_buf_t* buffer) {
        ReplicationReplica* self = static_cast<Socket*>(stream->data)->replica;
        if (self == nullptr) return;
        if (self->channel_ == nullptr) return self->OnRead(size);
        if (size > 0) return self->Decrypt({buffer->base, static_cast<size_t>(size)});
        self->filled_ = self->input_.size();
        self->OnRead(size);
      });
}

// All but PSYNC at once: the answers come in the same order, and only the last matters.
// redis-server refuses PSYNC while it has answers to send.
void ReplicationReplica::SendHandshake() {
  const Config& config = server_.config();
  std::string out;
  const auto add = [&out](std::initializer_list<std::string_view> args) {
    AppendRequest(out, Args(args.begin(), args.size()));
  };
  const std::string port_text = absl::StrCat(config.announced_port());
  expected_id_ = owner_.PrimaryId();
  replies_due_ = 3;
  add({"PING"});
  if (!config.masterauth.empty()) {
    ++replies_due_;
    if (config.masteruser.empty()) {
      add({"AUTH", config.masterauth});
    } else {
      add({"AUTH", config.masteruser, config.masterauth});
    }
  }
  add({"REPLCONF", "listening-port", port_text});
  add({"REPLCONF", "capa", "eof", "capa", "psync2", "capa", "history"});
  if (!config.cluster_announce_ip.empty()) {
    ++replies_due_;
    add({"REPLCONF", "ip-address", config.cluster_announce_ip});
  }
  if (!expected_id_.empty()) {
    ++replies_due_;
    if (config.cluster_bus == ClusterBus::kClusterkit) {
      add({"REPLCONF", "primary-id", expected_id_});
    } else {
      add({"CLUSTER", "MYID"});
    }
  }
  Send(std::move(out));
}

void ReplicationReplica::SendPsync() {
  std::string out;
  may_continue_ = data_.in_stream();
  if (may_continue_) {
    const std::string next = absl::StrCat(data_.progress.offset + 1);
    Log(Repeated() ? LogLevel::kVerbose : LogLevel::kNotice,
        absl::StrCat("Trying a partial resynchronization (request ", data_.stream_id, ":", next,
                     ")."));
    const std::string_view psync[] = {"PSYNC", data_.stream_id, next};
    AppendRequest(out, psync);
  } else {
    static constexpr std::string_view kPsync[] = {"PSYNC", "?", "-1"};
    AppendRequest(out, kPsync);
  }
  Send(std::move(out));
}

void ReplicationReplica::Send(std::string bytes) {
  if (channel_ == nullptr) return Write(std::move(bytes));
  std::string wire;
  const absl::Status status = channel_->Send(bytes, wire);
  if (!status.ok()) return Fail({status.message().data(), status.message().size()});
  Write(std::move(wire));
}

void ReplicationReplica::Write(std::string bytes) {
  struct Request {
    uv_write_t uv;
    std::string bytes;
  };
  auto* request = new Request{{}, std::move(bytes)};
  request->uv.data = request;
  uv_buf_t buffer =
      uv_buf_init(request->bytes.data(), static_cast<unsigned>(request->bytes.size()));
  const int error = uv_write(&request->uv, reinterpret_cast<uv_stream_t*>(&socket_->tcp), &buffer,
                             1, [](uv_write_t* done, int) {
                               // An error also ends the reading, which is where it is handled.
                               delete static_cast<Request*>(done->data);
                             });
  if (error != 0) {
    delete request;
    Fail(uv_strerror(error));
  }
}

void ReplicationReplica::SendAck() {
  if (socket_ == nullptr || !server_.persistence().log().Flush()) return;
  last_ack_ms_ = NowMs();
  std::string out;
  const std::string offset = absl::StrCat(data_.progress.offset);
  const auto [copy, term] = owner_.CopyWords();
  const std::string_view ack[] = {"REPLCONF", "ACK", offset, "COPY", copy, "TERM", term};
  AppendRequest(out, Args(ack, copy.empty() ? 3 : std::size(ack)));
  Send(std::move(out));
}

void ReplicationReplica::Cron(int64_t now_ms) {
  if (state_ == State::kNone) return;
  if (state_ == State::kConnect) {
    if (now_ms >= retry_at_ms_) Connect();
    return;
  }
  const clusterkit::Endpoint wanted = owner_.PrimaryAddress();
  if (!wanted.host.empty() && wanted != peer_) {
    Log(LogLevel::kNotice, absl::StrCat("The primary's address is now ", Name(wanted)));
    return Start();
  }
  if (now_ms - last_io_ms_ > server_.config().repl_timeout * 1000) {
    return Fail("nothing was received for repl-timeout");
  }
  if (state_ == State::kConnected && now_ms - last_ack_ms_ >= kAckIntervalMs) SendAck();
}

}  // namespace kv
