// The port to the network.

#ifndef CLUSTERKIT_TRANSPORT_H_
#define CLUSTERKIT_TRANSPORT_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "clusterkit/types.h"

namespace clusterkit {

// Loop thread only. Frames are opaque bytes; within a link they arrive in order, once, whole, or
// the link goes down. No handler method is called from within a call to the transport.
class Transport {
 public:
  class Handler {
   public:
    virtual ~Handler() = default;
    // A peer connected. The answer names the link from now on. `peer_host` is its address.
    virtual LinkId OnAccept(const std::string& peer_host) = 0;
    virtual void OnLinkUp(LinkId link) = 0;
    // Once per dialled or accepted link, unless Close() was called for it first.
    virtual void OnLinkDown(LinkId link, LinkDownCause cause, const absl::Status& detail) = 0;
    virtual void OnFrame(LinkId link, std::string_view frame) = 0;
    // The byte stream broke the framing rules: over-long or empty frame. The link is useless;
    // the handler closes it.
    virtual void OnBadFrame(LinkId link, const absl::Status& error) = 0;
    // Somebody connected who could not prove to belong here; there is no link. Told at most once a
    // second, whatever the number of such peers.
    virtual void OnStranger(const std::string& /*peer_host*/, const absl::Status& /*why*/) {}
  };

  // The two addresses of a connection, as the operating system at this end sees them.
  struct LinkAddresses {
    Endpoint local, remote;
  };

  virtual ~Transport() = default;

  // Starts accepting. Once. Unavailable or InvalidArgument, with address and cause.
  virtual absl::Status Listen(const Endpoint& bus, Handler* handler) = 0;
  // After Listen(), whose handler hears of the link: OnLinkUp or OnLinkDown, even if the address is
  // nonsense. Gives up by itself.
  virtual void Dial(LinkId link, const Endpoint& to) = 0;
  // Best effort. Links that are unknown or not up yet are ignored. Over the queue limit the link
  // goes down (kOverflow); a frame that is empty or over the frame limit takes it down too
  // (kLocal).
  virtual void Send(LinkId link, std::string frame) = 0;
  // Whether a handler hears of no accepted link before the peer has proven to belong here, and a
  // dialled one is of no use to others. See Options::open_bus for what follows if not.
  virtual bool ProvesPeers() const { return false; }
  // The address of this end of a link that is up; empty if unknown.
  virtual std::string LocalHost(LinkId) const { return {}; }
  // Of a link that is up; empty if unknown. If the two ends of a link see different addresses, a
  // proxy is between them, and its end is not taken for a crash: see Options::crash_evidence.
  virtual std::optional<LinkAddresses> SocketOf(LinkId) const { return std::nullopt; }
  // What waits to be sent on a link; zero if unknown.
  virtual size_t QueuedBytes(LinkId) const { return 0; }
  // Ends the link without a callback, after what is queued was sent if that takes no waiting.
  virtual void Close(LinkId link) = 0;
  // A node calls this before Listen(). A transport that returns true promises two things from then
  // on. It reports kClosed only for a link that the peer's system has closed in good order. And its
  // own peers see such an end only after Shutdown(), after the end of the process, or after a
  // Close() that has sent all frames; it ends any other link by a reset. With a transport that
  // returns false, the successor of a crashed node waits for that node's lease.
  virtual bool UseResets() { return false; }
  // Ends the link like Close(), but so that the peer cannot see kClosed. Sent frames may be lost.
  virtual void Reset(LinkId link) { Close(link); }
  // Stops accepting and closes every link without a callback. No handler call follows.
  virtual void Shutdown() = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_TRANSPORT_H_
