// A dialect in which each frame stands for itself.

#ifndef CLUSTERKIT_CODEC_H_
#define CLUSTERKIT_CODEC_H_

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/dialect.h"
#include "clusterkit/message.h"

namespace clusterkit {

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
