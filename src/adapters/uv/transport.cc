#include <signal.h>

#include <memory>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "adapters/os/standard_files.h"
#include "adapters/uv/connection.h"
#include "adapters/uv/dialer.h"
#include "adapters/uv/listener.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "clusterkit/uv/uv.h"

namespace clusterkit::uv {
namespace {

// However many strangers knock, the host has other things to do than to hear of them.
constexpr uint64_t kBetweenStrangersMs = 1000;

// A write to a link that the peer has closed must be an error, not the end of the process. A
// disposition that the host has chosen stays. Unlike SIG_IGN, a handler does not pass to the
// programs that the host starts.
void SurviveSigpipe() {
  struct sigaction action;
  if (sigaction(SIGPIPE, nullptr, &action) == 0 && action.sa_handler == SIG_DFL) {
    action.sa_handler = [](int) {};
    action.sa_flags = SA_RESTART;
    sigaction(SIGPIPE, &action, nullptr);
  }
}

}  // namespace

class Transport::Impl final : public Connection::Owner, public std::enable_shared_from_this<Impl> {
 public:
  Impl(uv_loop_t* loop, const Options& options, SecureChannels* security, Framing framing)
      : loop_(loop),
        security_(security),
        limits_{options.max_frame_bytes, options.max_frame_bytes, options.max_link_queue_bytes,
                2 * options.node_timeout, framing},
        max_first_frame_bytes_(options.max_first_frame_bytes),
        dial_timeout_(options.HandshakeTimeout()),
        read_buffer_(std::make_shared<ReadBuffer>()),
        report_timer_(new uv_timer_t) {
    CLUSTERKIT_CHECK(uv_timer_init(loop, report_timer_) == 0);
    report_timer_->data = this;
    if (security == nullptr) return;
    handshakes_ =
        std::make_unique<Handshakes>(loop, options.HandshakeTimeout(), options.max_anonymous_links);
  }

  absl::Status Listen(const Endpoint& bus, Handler* handler);
  void ListenOnlyAt(std::vector<ListenHost> hosts) { listen_hosts_ = std::move(hosts); }
  absl::Status DialOnly(Handler* handler);
  void Dial(LinkId link, const Endpoint& to);
  void Send(LinkId link, std::string frame);
  size_t QueuedBytes(LinkId link) const {
    const auto found = links_.find(link);
    if (found == links_.end() || found->second.connection == nullptr) return 0;
    return found->second.connection->queued_bytes();
  }
  std::string LocalHost(LinkId link) const {
    const auto found = links_.find(link);
    if (found == links_.end() || found->second.connection == nullptr) return {};
    return found->second.connection->LocalHost();
  }
  std::optional<LinkAddresses> SocketOf(LinkId link) const {
    const auto found = links_.find(link);
    if (found == links_.end() || found->second.connection == nullptr) return std::nullopt;
    return found->second.connection->Addresses();
  }
  void LimitQueues(size_t bytes);
  void SetReading(LinkId link, bool reading) {
    const auto found = links_.find(link);
    if (found == links_.end() || found->second.connection == nullptr) return;
    found->second.connection->SetReading(reading);
  }
  void KeepHalfClosed(std::function<void(LinkId)> on_end) { on_end_ = std::move(on_end); }
  void UseResets() { limits_.resets = true; }
  void Close(LinkId link, bool reset);
  void Shutdown();
  uint16_t port() const { return listeners_.empty() ? 0 : listeners_.front()->port(); }

  // --- Connection::Owner ---------------------------------------------------------------------
  void OnFrame(LinkId link, std::string_view frame) override { handler_->OnFrame(link, frame); }
  void OnBadFrame(LinkId link, const absl::Status& error) override {
    handler_->OnBadFrame(link, error);
  }
  void OnBroken(LinkId link, LinkDownCause cause, const absl::Status& detail) override;
  bool OnEndOfInput(LinkId link) override {
    if (!on_end_) return false;
    const std::shared_ptr<Impl> self = shared_from_this();
    on_end_(link);
    return true;
  }
  void ReportSoon(LinkId link) override;

 private:
  absl::Status CheckUnused() const;

  // One of them: dialling, proving, or established.
  struct Link {
    std::shared_ptr<Dialer> dialer;
    std::optional<Handshakes::Number> handshake;
    std::shared_ptr<Connection> connection;
  };

  void OnAccepted(uv_tcp_t* socket);
  void OnAcceptProven(const std::string& peer_host, Handshakes::Outcome stream);
  void OnStranger(const std::string& peer_host, const absl::Status& why);
  void OnDialled(LinkId link, const Dialer::Outcome& outcome);
  void OnDialProven(LinkId link, Handshakes::Outcome stream);
  void Report();
  std::shared_ptr<Connection> Connect(LinkId link, Handshakes::Outcome& stream,
                                      size_t max_first_frame_bytes);

  uv_loop_t* const loop_;
  SecureChannels* const security_;  // Null: frames travel as they are.
  Connection::Limits limits_;       // Of dialled links.
  const size_t max_first_frame_bytes_;
  const absl::Duration dial_timeout_;
  const std::shared_ptr<ReadBuffer> read_buffer_;
  Handler* handler_ = nullptr;  // Null before Listen() or DialOnly(), and after Shutdown().
  std::vector<ListenHost> listen_hosts_;
  std::vector<std::shared_ptr<Listener>> listeners_;  // All on one port.
  std::unique_ptr<Handshakes> handshakes_;  // Null without security, and after Shutdown().
  uint64_t next_stranger_ms_ = 0;           // When the next one may be told of.
  absl::btree_map<LinkId, Link> links_;
  std::vector<LinkId> to_report_;
  std::function<void(LinkId)> on_end_;  // Null: a link ends when its peer ends its side.
  uv_timer_t* report_timer_;  // Null after Shutdown().
};

absl::Status Transport::Impl::CheckUnused() const {
  if (handler_ == nullptr && report_timer_ != nullptr) return absl::OkStatus();
  return absl::FailedPreconditionError("this transport has been used already");
}

absl::Status Transport::Impl::DialOnly(Handler* handler) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckUnused());
  handler_ = handler;
  return absl::OkStatus();
}

absl::Status Transport::Impl::Listen(const Endpoint& bus, Handler* handler) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckUnused());
  const bool exact = !listen_hosts_.empty();
  absl::Status status;
  const std::vector<ListenHost> only = {{bus.host}};
  for (const ListenHost& at : exact ? listen_hosts_ : only) {
    auto listener = std::make_shared<Listener>(
        loop_, [this](uv_tcp_t* socket) { OnAccepted(socket); }, /*one_family=*/exact);
    status = listener->Listen({at.host, listeners_.empty() ? bus.port : port()});
    if (status.ok()) {
      listeners_.push_back(std::move(listener));
    } else if (!at.optional || !listener->lacks_address()) {
      for (const auto& open : std::exchange(listeners_, {})) open->Close();
      break;
    }
  }
  if (listeners_.empty()) return status;
  handler_ = handler;
  return absl::OkStatus();
}

void Transport::Impl::LimitQueues(size_t bytes) {
  limits_.max_queue_bytes = bytes;
  for (const auto& [id, link] : links_) {
    if (link.connection != nullptr) link.connection->set_max_queue_bytes(bytes);
  }
}

std::shared_ptr<Connection> Transport::Impl::Connect(LinkId link, Handshakes::Outcome& stream,
                                                     size_t max_first_frame_bytes) {
  Connection::Limits limits = limits_;
  limits.max_first_frame_bytes = max_first_frame_bytes;
  std::shared_ptr<Connection> connection =
      Connection::Open(stream.socket, link, this, limits, read_buffer_, std::move(stream.channel));
  links_[link] = {nullptr, std::nullopt, connection};
  return connection;
}

void Transport::Impl::OnAccepted(uv_tcp_t* socket) {
  const std::optional<Address> peer = Address::Peer(*socket);
  if (!peer) return CloseAndDelete(socket);  // Gone already.
  if (security_ == nullptr) {
    return OnAcceptProven(peer->Host(), {socket, {}, {}, LinkDownCause::kLocal, {}});
  }
  handshakes_->Accept(socket, security_->Accept(),
                      [this, host = peer->Host()](Handshakes::Outcome outcome) {
                        OnAcceptProven(host, std::move(outcome));
                      });
}

void Transport::Impl::OnAcceptProven(const std::string& peer_host, Handshakes::Outcome stream) {
  if (stream.socket == nullptr) {
    // Whoever goes by himself is not worth a word: tools that look whether a port is open do that.
    if (stream.cause != LinkDownCause::kReset) OnStranger(peer_host, stream.error);
    return;
  }
  const std::shared_ptr<Impl> self = shared_from_this();
  const LinkId link = handler_->OnAccept(peer_host);
  if (handler_ == nullptr) return CloseAndDelete(stream.socket);
  const std::shared_ptr<Connection> connection = Connect(link, stream, max_first_frame_bytes_);
  connection->Take(stream.plain);
}

void Transport::Impl::OnStranger(const std::string& peer_host, const absl::Status& why) {
  const uint64_t now = uv_now(loop_);
  if (now < next_stranger_ms_) return;
  next_stranger_ms_ = now + kBetweenStrangersMs;
  handler_->OnStranger(peer_host, why);
}

void Transport::Impl::Dial(LinkId link, const Endpoint& to) {
  if (handler_ == nullptr) return;
  links_[link].dialer =
      Dialer::Start(loop_, to, dial_timeout_,
                    [this, link](const Dialer::Outcome& outcome) { OnDialled(link, outcome); });
}

void Transport::Impl::OnDialled(LinkId link, const Dialer::Outcome& outcome) {
  if (outcome.socket == nullptr || security_ == nullptr) {
    return OnDialProven(link, {outcome.socket, {}, {}, outcome.cause, outcome.error});
  }
  links_[link] = {nullptr,
                  handshakes_->Dial(outcome.socket, security_->Dial(),
                                    [this, link](Handshakes::Outcome proven) {
                                      OnDialProven(link, std::move(proven));
                                    }),
                  nullptr};
}

void Transport::Impl::OnDialProven(LinkId link, Handshakes::Outcome stream) {
  if (stream.socket == nullptr) {
    links_.erase(link);
    return handler_->OnLinkDown(link, stream.cause, stream.error);
  }
  const std::shared_ptr<Impl> self = shared_from_this();
  const std::shared_ptr<Connection> connection = Connect(link, stream, limits_.max_frame_bytes);
  handler_->OnLinkUp(link);
  connection->Take(stream.plain);
}

void Transport::Impl::Send(LinkId link, std::string frame) {
  const auto found = links_.find(link);
  if (found == links_.end() || found->second.connection == nullptr) return;
  found->second.connection->Send(std::move(frame));
}

void Transport::Impl::Close(LinkId link, bool reset) {
  const auto found = links_.find(link);
  if (found == links_.end()) return;
  const Link closing = std::move(found->second);
  links_.erase(found);
  if (closing.dialer != nullptr) closing.dialer->Cancel();
  if (closing.handshake) handshakes_->Cancel(*closing.handshake);
  if (closing.connection == nullptr) return;
  if (reset || (limits_.resets && !closing.connection->HasSentAll()))
    closing.connection->PrepareReset();
  closing.connection->Close();
}

void Transport::Impl::OnBroken(LinkId link, LinkDownCause cause, const absl::Status& detail) {
  Close(link, /*reset=*/limits_.resets);
  handler_->OnLinkDown(link, cause, detail);
}

void Transport::Impl::ReportSoon(LinkId link) {
  to_report_.push_back(link);
  uv_timer_start(
      report_timer_, [](uv_timer_t* timer) { static_cast<Impl*>(timer->data)->Report(); }, 0, 0);
}

void Transport::Impl::Report() {
  const std::shared_ptr<Impl> self = shared_from_this();
  const std::vector<LinkId> broken = std::exchange(to_report_, {});
  for (LinkId link : broken) {
    const auto found = links_.find(link);
    if (found == links_.end() || found->second.connection == nullptr) continue;
    const std::shared_ptr<Connection> connection = found->second.connection;
    connection->Report();
  }
}

void Transport::Impl::Shutdown() {
  if (report_timer_ == nullptr) return;
  handler_ = nullptr;
  for (const auto& listener : listeners_) listener->Close();
  const absl::btree_map<LinkId, Link> links = std::exchange(links_, {});
  for (const auto& [id, link] : links) {
    if (link.dialer != nullptr) link.dialer->Cancel();
    if (link.connection != nullptr) link.connection->Close();
  }
  handshakes_.reset();
  uv_close(reinterpret_cast<uv_handle_t*>(std::exchange(report_timer_, nullptr)),
           [](uv_handle_t* handle) { delete reinterpret_cast<uv_timer_t*>(handle); });
}

Transport::Transport(uv_loop_t* loop, const Options& options, SecureChannels* security,
                     Framing framing)
    : impl_(std::make_shared<Impl>(loop, options, security, framing)),
      proves_peers_(security != nullptr) {
  os::ReserveStandardFiles();
  SurviveSigpipe();
}
Transport::~Transport() { impl_->Shutdown(); }

absl::Status Transport::Listen(const Endpoint& bus, Handler* handler) {
  return impl_->Listen(bus, handler);
}
void Transport::ListenOnlyAt(std::vector<ListenHost> hosts) {
  impl_->ListenOnlyAt(std::move(hosts));
}
absl::Status Transport::DialOnly(Handler* handler) { return impl_->DialOnly(handler); }
void Transport::Dial(LinkId link, const Endpoint& to) { impl_->Dial(link, to); }
void Transport::Send(LinkId link, std::string frame) { impl_->Send(link, std::move(frame)); }
std::string Transport::LocalHost(LinkId link) const { return impl_->LocalHost(link); }
std::optional<Transport::LinkAddresses> Transport::SocketOf(LinkId link) const {
  return impl_->SocketOf(link);
}
size_t Transport::QueuedBytes(LinkId link) const { return impl_->QueuedBytes(link); }
void Transport::Close(LinkId link) { impl_->Close(link, /*reset=*/false); }
bool Transport::UseResets() {
  impl_->UseResets();
  return true;
}
void Transport::Reset(LinkId link) { impl_->Close(link, /*reset=*/true); }
void Transport::Shutdown() { impl_->Shutdown(); }
void Transport::LimitQueues(size_t max_link_queue_bytes) {
  impl_->LimitQueues(max_link_queue_bytes);
}
void Transport::SetReading(LinkId link, bool reading) { impl_->SetReading(link, reading); }
void Transport::KeepHalfClosed(std::function<void(LinkId)> on_end) {
  impl_->KeepHalfClosed(std::move(on_end));
}
uint16_t Transport::port() const { return impl_->port(); }

}  // namespace clusterkit::uv
