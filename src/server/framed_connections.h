// The connections to a Server's client port that began with a preface: who is admitted in which
// role, and the way of their frames to the handler of that role.

#ifndef CLUSTERKIT_SRC_SERVER_FRAMED_CONNECTIONS_H_
#define CLUSTERKIT_SRC_SERVER_FRAMED_CONNECTIONS_H_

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
#include "clusterkit/framed_stream.h"
#include "clusterkit/server/server.h"
#include "clusterkit/time.h"
#include "clusterkit/uv/uv.h"

namespace clusterkit {

// Serves one role. It is called on the loop's thread, and never from within its own calls to
// FramedConnections.
class FrameHandler {
 public:
  virtual ~FrameHandler() = default;
  // The peer is admitted, and has proven who it is if the role requires that.
  virtual void OnOpen(LinkId /*connection*/) {}
  virtual void OnFrame(LinkId connection, std::string_view frame) = 0;
  // The peer has announced a frame that is empty or too long. The handler may send a last frame;
  // then the connection is closed.
  virtual void OnBadFrame(LinkId /*connection*/, const absl::Status& /*why*/) {}
  // Once for each connection that was open, also after Close().
  virtual void OnClosed(LinkId connection) = 0;
};

// Loop thread only. Its destruction calls no handler.
class FramedConnections {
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
  // A role without a handler is refused. `handler` lives as long as the loop runs.
  void Serve(StreamRole role, FrameHandler* handler) { handlers_[role] = handler; }
  // A frame that is empty or exceeds FramedStream::kMaxAnswerBytes ends the connection, and so do
  // more than Options::max_link_queue_bytes that the peer has not read.
  void Send(LinkId link, std::string_view frame);
  size_t QueuedBytes(LinkId link) const { return ports_.transport->QueuedBytes(link); }
  // While this is off, the handler gets no frame of the connection.
  void SetReading(LinkId link, bool reading);
  // Ends the connection when what was sent has left, or else after Options::HandshakeTimeout().
  void Close(LinkId link);

  // --- For the owner of the port ---------------------------------------------------------------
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

  // Null: the role goes on in the clear.
  absl::StatusOr<SecureChannels*> Admit(const FramedStream::Preface& preface,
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

#endif  // CLUSTERKIT_SRC_SERVER_FRAMED_CONNECTIONS_H_
