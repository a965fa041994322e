// Cuts the bytes of a link into packets.

#ifndef CLUSTERKIT_ADAPTERS_REDIS_PACKET_STREAM_H_
#define CLUSTERKIT_ADAPTERS_REDIS_PACKET_STREAM_H_

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "adapters/redis/packet.h"

namespace clusterkit::redis {

class PacketStream {
 public:
  // The gossip of more nodes than there can be in a cluster. Of members only published messages are
  // longer; such packets are passed over without keeping their bytes.
  static constexpr size_t kLongest = size_t{4} << 20;
  // The gossip of some hundred nodes.
  static constexpr size_t kLongestOfStranger = size_t{64} << 10;

  void Append(std::string_view bytes) {
    const size_t skipped = std::min(to_skip_, bytes.size());
    to_skip_ -= skipped;
    bytes_.append(bytes.substr(skipped));
  }

  // The next whole packet, empty if more bytes are needed. InvalidArgument: these are not bytes of
  // Redis's bus. ResourceExhausted: a stranger says too much at once.
  absl::StatusOr<std::optional<std::string>> Next(bool of_member) {
    while (true) {
      const absl::StatusOr<std::optional<size_t>> found = PacketLength(bytes_);
      if (!found.ok()) return found.status();
      if (!found->has_value()) return std::nullopt;
      const size_t length = **found, here = std::min(length, bytes_.size());
      if (!of_member && length > kLongestOfStranger) {
        return absl::ResourceExhaustedError(
            absl::StrCat("a packet of ", length, " bytes from a node that is no member"));
      }
      if (length > kLongest) {
        to_skip_ = length - here;
        bytes_.erase(0, here);
        continue;
      }
      if (here < length) return std::nullopt;
      std::string packet = bytes_.substr(0, here);
      bytes_.erase(0, here);
      return std::optional<std::string>(std::move(packet));
    }
  }

 private:
  std::string bytes_;
  size_t to_skip_ = 0;
};

}  // namespace clusterkit::redis

#endif  // CLUSTERKIT_ADAPTERS_REDIS_PACKET_STREAM_H_
