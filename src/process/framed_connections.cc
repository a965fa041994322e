#include "process/framed_connections.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/loopback.h"
#include "base/status_macros.h"

namespace clusterkit {

FramedConnections::FramedConnections(const ServerOptions& options, Ports ports)
    : options_(options), ports_(std::move(ports)) {}

// Whoever dials an address of their own machine comes from that address.
bool FramedConnections::IsLocal(LinkId link, const std::string& peer_host) const {
  return IsLoopback(peer_host) ||
         (!peer_host.empty() && peer_host == ports_.transport->LocalHost(link));
}

absl::Status FramedConnections::CheckClient(LinkId link, const std::string& peer_host) const {
  const bool open = options_.open_clients || ports_.bus_is_open();
  if (options_.client_security != nullptr || open || IsLocal(link, peer_host))
    return absl::OkStatus();
  return absl::PermissionDeniedError(
      "this node takes clients from its own machine only: give it TLS for clients "
      "(ServerOptions::client_security), or pass --open-clients where no stranger reaches it");
}

absl::Status FramedConnections::CheckOperator(LinkId link, const std::string& peer_host) const {
  if (!options_.serve_operators) {
    return absl::PermissionDeniedError(
        "this node takes no operators: start it without --no-operators");
  }
  if (options_.security != nullptr) return absl::OkStatus();
  // An operator reads all data, so no address may lead past the clients' TLS.
  if (options_.client_security != nullptr) {
    return absl::PermissionDeniedError(
        "this node asks clients for a certificate, so operators need one too: give all nodes TLS "
        "(ServerOptions::security, or CLUSTER_PEM), and the same file to the tool");
  }
  if (ports_.bus_is_open() || IsLocal(link, peer_host)) return absl::OkStatus();
  return absl::PermissionDeniedError(
      "this node takes operators from its own machine only: run the tool there, use TLS on all "
      "nodes, or open the bus (--open-bus) where no stranger reaches it");
}

absl::StatusOr<SecureChannels*> FramedConnections::Admit(LinkId link,
                                                         const FramedStream::Preface& preface,
                                                         const std::string& peer_host) const {
  if (preface.kind != FramedStream::Preface::Kind::kValid) {
    return absl::FailedPreconditionError(
        "this server speaks version 1, with the roles client and operator: update the server");
  }
  const bool operates = preface.role == StreamRole::kOperator;
  SecureChannels* const security = operates ? options_.security : options_.client_security;
  CLUSTERKIT_RETURN_IF_ERROR(operates ? CheckOperator(link, peer_host)
                                      : CheckClient(link, peer_host));
  if (!handlers_.contains(preface.role)) {
    return absl::FailedPreconditionError(
        operates ? "this server takes no operators"
                 : "this server takes lines of text only: its program must set "
                   "ServerOptions::serve_clients");
  }
  if (security != nullptr && handshakes_ >= options_.node.max_anonymous_links) {
    return absl::ResourceExhaustedError(absl::StrCat(
        handshakes_,
        " handshakes are under way (Options::max_anonymous_links): ", "try again soon"));
  }
  return security;
}

void FramedConnections::Adopt(LinkId link, const std::string& peer_host,
                              const FramedStream::Preface& preface, std::string_view bytes) {
  const absl::StatusOr<SecureChannels*> security = Admit(link, preface, peer_host);
  if (!security.ok()) return Dismiss(link, FramedStream::Refusal(security.status()));
  std::string answer;
  Connection& connection = connections_[link];
  connection.phase = Phase::kHandshake;
  connection.stream = FramedStream::Accept(*security, options_.node.max_frame_bytes, answer);
  connection.handler = handlers_[preface.role];
  ++handshakes_;
  deadlines_[link] = ports_.now() + options_.node.HandshakeTimeout();
  ports_.transport->Send(link, std::move(answer));
  bytes.remove_prefix(preface.bytes);
  if (*security == nullptr) return Take(link, connection, bytes);
  if (!bytes.empty()) OnBytes(link, bytes);
}

void FramedConnections::Dismiss(LinkId link, std::string_view last_words) {
  connections_[link].heard = true;
  deadlines_[link] = ports_.now() + options_.node.HandshakeTimeout();
  Write(link, std::string(last_words));
}

FramedConnections::Connection* FramedConnections::Find(LinkId link, Phase phase) {
  const auto found = connections_.find(link);
  return found == connections_.end() || found->second.phase != phase ? nullptr : &found->second;
}

void FramedConnections::OnBytes(LinkId link, std::string_view bytes) {
  const auto found = connections_.find(link);
  if (found == connections_.end()) return;
  Connection& connection = found->second;
  connection.heard = true;
  if (connection.phase == Phase::kOpen) return Take(link, connection, bytes);
  if (connection.phase == Phase::kClosing) return;
  connection.backlog += bytes;
  ports_.transport->SetReading(link, false);
  steps_.push_back(link);
  if (steps_.size() == 1) ports_.later([this] { StepHandshake(); });
}

// A step takes up to a millisecond. With one in each turn of the loop, a crowd that connects does
// not hold up heartbeats and requests.
void FramedConnections::StepHandshake() {
  const LinkId link = steps_.front();
  steps_.pop_front();
  if (!steps_.empty()) ports_.later([this] { StepHandshake(); });
  if (Connection* connection = Find(link, Phase::kHandshake)) {
    ports_.transport->SetReading(link, true);
    Take(link, *connection, std::exchange(connection->backlog, {}));
  }
}

void FramedConnections::Take(LinkId link, Connection& connection, std::string_view bytes) {
  std::string wire;
  const absl::Status status = connection.stream->Receive(bytes, wire);
  Write(link, std::move(wire));
  if (Connection* opens = Find(link, Phase::kHandshake); opens && opens->stream->ready()) {
    opens->phase = Phase::kOpen;
    --handshakes_;
    deadlines_.erase(link);
    opens->handler->OnOpen(link);
  }
  Deliver(link);
  if (!status.ok()) Close(link);
}

// Each frame may end the connection, so it is looked up anew.
void FramedConnections::Deliver(LinkId link) {
  bool delivered = false;
  while (Connection* connection = Find(link, Phase::kOpen)) {
    const absl::StatusOr<std::optional<std::string_view>> frame =
        connection->paused ? std::optional<std::string_view>() : connection->stream->Next();
    if (!frame.ok()) {
      connection->handler->OnBadFrame(link, frame.status());
      return Close(link);
    }
    if (!frame->has_value()) {
      if (delivered) connection->stream->Trim();  // The client may stay idle for long.
      return;
    }
    delivered = true;
    // A copy, since the connection may be gone before the handler returns.
    connection->handler->OnFrame(link, std::string(**frame));
  }
}

void FramedConnections::Send(LinkId link, std::string_view frame) {
  Connection* connection = Find(link, Phase::kOpen);
  if (connection == nullptr) return;
  std::string wire;
  if (!connection->stream->Send(frame, wire).ok()) return Close(link);
  Write(link, std::move(wire));
}

void FramedConnections::Write(LinkId link, std::string wire) {
  const size_t size = wire.size();
  const size_t most = options_.node.max_frame_bytes;  // The transport takes no more at once.
  if (size == 0) return;
  if (size <= most) {
    ports_.transport->Send(link, std::move(wire));
  } else {
    for (size_t at = 0; at < size; at += most) ports_.transport->Send(link, wire.substr(at, most));
  }
  ports_.on_sent(size);
}

void FramedConnections::SetReading(LinkId link, bool reading) {
  Connection* connection = Find(link, Phase::kOpen);
  if (connection == nullptr || std::exchange(connection->paused, !reading) == !reading) return;
  if (!reading) return ports_.transport->SetReading(link, false);
  // What has arrived comes first, so that no more than one read is held.
  ports_.later([this, link] {
    Deliver(link);
    const Connection* open = Find(link, Phase::kOpen);
    if (open != nullptr && !open->paused) ports_.transport->SetReading(link, true);
  });
}

void FramedConnections::Leave(LinkId link, Connection& connection) {
  if (connection.phase == Phase::kHandshake) --handshakes_;
  if (connection.phase == Phase::kOpen) {
    ports_.later([handler = connection.handler, link] { handler->OnClosed(link); });
  }
  connection.phase = Phase::kClosing;
}

// A socket that is closed with bytes unread is reset, and the peer may then miss the last words. So
// it is read until the peer falls silent.
void FramedConnections::Close(LinkId link) {
  const auto found = connections_.find(link);
  if (found == connections_.end() || found->second.phase == Phase::kClosing) return;
  Leave(link, found->second);
  found->second.heard = true;
  deadlines_[link] = ports_.now() + options_.node.HandshakeTimeout();
  ports_.transport->SetReading(link, true);
}

void FramedConnections::Drop(LinkId link) {
  const auto found = connections_.find(link);
  if (found == connections_.end()) return;
  Leave(link, found->second);
  connections_.erase(found);
  deadlines_.erase(link);
  ports_.transport->Close(link);
}

void FramedConnections::Tick() {
  const Instant now = ports_.now();
  std::vector<LinkId> ended;
  for (const auto& [link, deadline] : deadlines_) {
    Connection* closing = Find(link, Phase::kClosing);
    const bool done =
        closing != nullptr && !std::exchange(closing->heard, false) && QueuedBytes(link) == 0;
    if (done || now >= deadline) ended.push_back(link);
  }
  for (const LinkId link : ended) Drop(link);
}

size_t FramedConnections::TrimInput(LinkId link) {
  std::optional<FramedStream>& stream = connections_.at(link).stream;
  return stream ? stream->Trim() : 0;
}

std::vector<LinkId> FramedConnections::links() const {
  std::vector<LinkId> links;
  links.reserve(connections_.size());
  for (const auto& [link, connection] : connections_) links.push_back(link);
  return links;
}

}  // namespace clusterkit
