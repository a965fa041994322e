// A dialect in which each frame stands for itself.

#ifndef CLUSTERKIT_CODEC_H_
#define CLUSTERKIT_CODEC_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// A link that a node is about to open.
struct Dial {
  LinkId link;
  Endpoint to;
  // Who is expected there. Empty: whoever answers is to be introduced to this node.
  std::optional<NodeId> whom = std::nullopt;
};
// How a node talks with its peers: the port between frames and bytes.
//
// A dialect may remember what was said on a link, and what the cluster looks like. So it can speak
// a protocol that somebody else made (clusterkit/redis/bus_dialect.h). A protocol in which each
// frame stands for itself needs only a Codec, which is a dialect without memory.
//
// Loop thread only. No call leads to another one.
class Dialect {
 public:
  virtual ~Dialect() = default;

  // The options of the node: before anything else, and after each change. InvalidArgument: they do
  // not go together with this dialect, and the node does not start, or keeps its options.
  virtual absl::Status OnOptions(const Options& /*options*/) { return absl::OkStatus(); }
  // The node dials a peer. A link that was not dialled was accepted.
  virtual void OnDial(const Dial& /*dial*/) {}
  // The link has ended, or never came up. Not called for the links that are open when the node
  // ends.
  virtual void OnClosed(LinkId /*link*/) {}
  // What is known of the cluster from now on, and safe on the disk. First called before any link,
  // and before anything is said that rests on the view.
  virtual void OnView(std::shared_ptr<const ClusterView> /*view*/) {}

  // Adds to `out` what has to travel on the link for a frame of the node: one piece of bytes for
  // most dialects, but there can be none, or several.
  virtual void Say(LinkId link, const Frame& frame, std::vector<std::string>& out) = 0;

  // Adds to `in` the frames that the node has to hear when these bytes arrive: what the transport
  // takes for a frame. `now`: the time of the loop. For errors see Codec::Decode. After an error
  // the node closes the link; frames that were added before the error are heard all the same.
  virtual absl::Status Hear(LinkId link, std::string_view bytes, Instant now,
                            std::vector<Frame>& in) = 0;

  // Whether Heartbeat::record arrives as it was sent. If not, the node keeps no record.
  virtual bool CarriesRecord() const { return false; }
};

// Stateless and thread-safe. Transport carries what Encode returns as one unit; the framing of a
// byte stream (a length prefix) is the transport's: see framing.h.
class Codec : public Dialect {
 public:
  virtual std::string Encode(const Frame& frame) const = 0;

  // InvalidArgument: malformed, with what and where. Unimplemented: a kind of frame or message
  // this version does not know. ResourceExhausted: more entries than the codec's limits allow.
  // Never aborts and never allocates out of proportion to its input, whatever the bytes.
  virtual absl::StatusOr<Frame> Decode(std::string_view bytes) const = 0;

  // Dialect.
  absl::Status OnOptions(const Options& options) final {
    if (!options.redis_peers) return absl::OkStatus();
    return absl::InvalidArgumentError("redis_peers: the node needs a redis::BusDialect for it");
  }
  void Say(LinkId, const Frame& frame, std::vector<std::string>& out) final {
    out.push_back(Encode(frame));
  }
  absl::Status Hear(LinkId, std::string_view bytes, Instant, std::vector<Frame>& in) final {
    absl::StatusOr<Frame> frame = Decode(bytes);
    if (frame.ok()) in.push_back(*std::move(frame));
    return frame.status();
  }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CODEC_H_
