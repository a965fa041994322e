// The connections to a Server's client port that began with a preface: who is admitted in which
// role, and the way of their frames to the handler of that role.

#ifndef CLUSTERKIT_PROCESS_FRAMED_CONNECTIONS_H_
#define CLUSTERKIT_PROCESS_FRAMED_CONNECTIONS_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/framed_stream.h"
#include "clusterkit/secure_channel.h"
#include "clusterkit/server/options.h"
#include "clusterkit/time.h"
#include "clusterkit/transport.h"
#include "clusterkit/uv/uv.h"
#include "process/core/framed_port.h"

namespace clusterkit {

// Loop thread only. Its destruction calls no handler.
class FramedConnections final : public FramedPort {
 public:
  struct Ports {
    uv::Transport* transport;  // Of the client port, without a framing.
    std::function<Instant()> now;
    // Runs a function when the present call has returned.
    std::function<void(std::function<void()>)> later;
    std::function<bool()> bus_is_open;    // Options::open_bus, as it is now.
    std::function<void(size_t)> on_sent;  // So many more bytes may be unread. It may call Drop().
  };

  // `options` and the transport outlive this.
  FramedConnections(const ServerOptions& options, Ports ports);

  // --- For handlers ----------------------------------------------------------------------------
  void Serve(StreamRole role, FrameHandler* handler) override { handlers_[role] = handler; }
  void Send(LinkId link, std::string_view frame) override;
  size_t QueuedBytes(LinkId link) const override { return ports_.transport->QueuedBytes(link); }
  void SetReading(LinkId link, bool reading) override;
  void Close(LinkId link) override;

  // --- For the owner of the port ---------------------------------------------------------------
  // PermissionDenied unless the peer may read and write. With ServerOptions::client_security it has
  // yet to prove who it is.
  absl::Status CheckClient(LinkId link, const std::string& peer_host) const;
  // PermissionDenied unless the peer may operate the cluster. With ServerOptions::security it has
  // yet to prove who it is.
  absl::Status CheckOperator(LinkId link, const std::string& peer_host) const;
  // Takes a link over. `bytes` are all that it has sent, and begin with `preface`.
  void Adopt(LinkId link, const std::string& peer_host, const FramedStream::Preface& preface,
             std::string_view bytes);
  // Takes a link over to tell it `last_words`, and to close it.
  void Dismiss(LinkId link, std::string_view last_words);
  // Both ignore links that are not here.
  void OnBytes(LinkId link, std::string_view bytes);
  void Drop(LinkId link);
  // Ends handshakes that take too long, and completes Close(). Call it regularly.
  void Tick();
  // See FrameReader::Trim. REQUIRES: the link is one of links().
  size_t TrimInput(LinkId link);
  size_t size() const { return connections_.size(); }
  std::vector<LinkId> links() const;

 private:
  enum class Phase : uint8_t { kHandshake, kOpen, kClosing };
  struct Connection {
    Phase phase = Phase::kClosing;
    std::optional<FramedStream> stream;  // Empty if the peer was refused.
    FrameHandler* handler = nullptr;
    std::string backlog;  // Bytes of the handshake that wait for their turn.
    bool paused = false;
    bool heard = false;  // Bytes have come since the last tick.
  };

  bool IsLocal(LinkId link, const std::string& peer_host) const;
  // Null: the role goes on in the clear.
  absl::StatusOr<SecureChannels*> Admit(LinkId link, const FramedStream::Preface& preface,
                                        const std::string& peer_host) const;
  Connection* Find(LinkId link, Phase phase);
  void Leave(LinkId link, Connection& connection);
  void StepHandshake();
  void Take(LinkId link, Connection& connection, std::string_view bytes);
  void Deliver(LinkId link);
  void Write(LinkId link, std::string wire);

  const ServerOptions& options_;
  const Ports ports_;
  std::map<StreamRole, FrameHandler*> handlers_;
  std::map<LinkId, Connection> connections_;
  std::map<LinkId, Instant> deadlines_;  // Of the connections that are not open.
  size_t handshakes_ = 0;                // Connections in that phase.
  std::deque<LinkId> steps_;             // Those with a backlog.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_FRAMED_CONNECTIONS_H_
