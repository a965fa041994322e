// The links on which the members of a group send each other messages and state.
//
// They use the port and the TLS of the bus, but are connections of their own, so that a heartbeat
// never waits behind a message. A member dials a peer when it first has something to ask, and the
// answers return on the same link. docs/internals/wire_format.md has the bytes.

#ifndef CLUSTERKIT_GROUP_MEMBER_LINKS_H_
#define CLUSTERKIT_GROUP_MEMBER_LINKS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/transport.h"

namespace clusterkit {

struct Packet {
  enum class Kind : uint8_t {
    kWelcome,   // `detail`: the longest frame that the accepting end takes.
    kPing,      // The accepting end returns it.
    kFarewell,  // The accepting end stops, and has not handled what it has not answered.
    kMessage,   // `detail`: twice the slot, plus one if the message has waited for long.
    kReply,     // `detail`: the status code.
    kRefusal,   // No handler has got the message. `data` says why.
    kPull,      // See state_transfer.h for these three.
    kBatch,
    kReceipt,
  };
  Kind kind = Kind::kPing;
  uint64_t number = 0;  // Of the request, which its answer repeats.
  uint64_t detail = 0;
  std::string_view data = {};
};

// Loop thread only.
class MemberLinks {
 public:
  static constexpr size_t kMaxAccepted = 4096;
  static constexpr size_t kMaxPacketBytes = size_t{6} << 20;
  // A link takes no request while this much waits to be sent, and ends at the second limit.
  static constexpr size_t kFullBytes = size_t{4} << 20, kMaxUnsentBytes = size_t{64} << 20;

  struct Receiver {
    // Returns false if the peer has broken the protocol. It may send, but closes no link.
    std::function<bool(LinkId, const Packet&)> on_packet;
    // `in_order`: the peer has said farewell.
    std::function<void(LinkId, bool in_order)> on_end;
  };

  static bool IsGreeting(std::string_view frame);

  // The first two arguments outlive this.
  MemberLinks(Transport& transport, const Options& options, Receiver receiver)
      : transport_(transport), options_(options), receiver_(std::move(receiver)) {}

  // Returns the link to a peer if that takes a request now, and otherwise dials if need be.
  std::optional<LinkId> To(const NodeView& peer, Instant now);
  // The packet may wait for Flush(). A link that has ended is ignored.
  void Send(LinkId link, const Packet& packet);
  bool IsFull(LinkId link) const;
  // Names the process that has dialled a link.
  uint64_t ProcessAt(LinkId accepted) const { return links_.at(accepted).process; }

  bool Has(LinkId link) const { return links_.contains(link); }
  std::vector<LinkId> Accepted() const;
  // Takes over a link that the bus has accepted, and whose first frame is a greeting.
  void Adopt(LinkId link, std::string_view greeting, Instant now);
  // These three REQUIRE Has(link).
  void OnLinkUp(LinkId link);
  void OnFrame(LinkId link, std::string_view frame, Instant now);
  void HangUp(LinkId link, bool in_order = false);

  // Ends the links that are silent or idle, and those to failed peers.
  void Advance(const ClusterView& view, uint64_t process, Instant now);
  void Flush(Instant now);
  Instant NextDeadline() const { return std::min(next_check_, next_flush_); }
  void SayFarewell(Instant now);
  void Forget() { links_.clear(); }  // The transport has ended. Nothing more is sent.

 private:
  struct Link {
    std::optional<NodeId> peer;  // Set if this end has dialled.
    uint64_t process = 0;
    size_t frame_bytes = 0;  // Zero: the greeting has not been answered yet.
    Instant heard, used;
    std::string out = {}, in = {};
  };

  bool Take(LinkId id, Link& link, const Packet& packet);
  void Transmit(LinkId id, Link& link);

  Transport& transport_;
  const Options& options_;
  const Receiver receiver_;
  NodeId self_;
  uint64_t process_ = 0;
  std::map<LinkId, Link> links_;
  std::map<NodeId, LinkId> dialled_;
  std::map<NodeId, Instant> next_dial_;
  std::vector<LinkId> to_flush_;            // Has the links whose `out` is not empty.
  uint64_t last_link_ = uint64_t{1} << 63;  // The node counts its own links from 1.
  Instant next_check_ = Instant::InfiniteFuture(), next_flush_ = Instant::InfiniteFuture();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_MEMBER_LINKS_H_
