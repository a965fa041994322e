// How a node talks with its peers: the port between frames and bytes.

#ifndef CLUSTERKIT_DIALECT_H_
#define CLUSTERKIT_DIALECT_H_

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/ready.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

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

}  // namespace clusterkit

#endif  // CLUSTERKIT_DIALECT_H_
