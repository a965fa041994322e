// What the handlers of a server's client port need of its framed connections.

#ifndef CLUSTERKIT_PROCESS_CORE_FRAMED_PORT_H_
#define CLUSTERKIT_PROCESS_CORE_FRAMED_PORT_H_

#include <cstddef>
#include <string_view>

#include "absl/status/status.h"
#include "base/framed_stream.h"
#include "clusterkit/types.h"

namespace clusterkit {

// Serves one role. It is called on the loop's thread, and never from within its own calls to
// FramedPort.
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

// Loop thread only. Links that are not open are ignored.
class FramedPort {
 public:
  virtual ~FramedPort() = default;
  // A role without a handler is refused. `handler` lives as long as the loop runs.
  virtual void Serve(StreamRole role, FrameHandler* handler) = 0;
  // A frame that is empty or exceeds FramedStream::kMaxAnswerBytes ends the connection, and so do
  // more than Options::max_link_queue_bytes that the peer has not read.
  virtual void Send(LinkId link, std::string_view frame) = 0;
  virtual size_t QueuedBytes(LinkId link) const = 0;
  // While this is off, the handler gets no frame of the connection.
  virtual void SetReading(LinkId link, bool reading) = 0;
  // Ends the connection when what was sent has left, or else after Options::HandshakeTimeout().
  virtual void Close(LinkId link) = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_CORE_FRAMED_PORT_H_
