// Refusals closes the links of peers that do not belong to this cluster, and tells them why.

#ifndef CLUSTERKIT_METADATA_REFUSALS_H_
#define CLUSTERKIT_METADATA_REFUSALS_H_

#include <string>
#include <utility>
#include <vector>

#include "membership/connections.h"
#include "membership/part.h"

namespace clusterkit::metadata {

// A link must stay while its message is handled, so the refusal waits for the end of the input.
class Refusals : private Part {
 public:
  explicit Refusals(const Parts& parts) : Part(parts), connections_(parts.connections) {}

  // Returns false, for Protocol::Hears.
  bool Add(const Link& link, Goodbye::Reason reason, std::string text) {
    // A peer dials again at once, so most of its messages are merely ignored.
    if (now_ < next_) return false;
    next_ = now_ + options_.HandshakeTimeout();
    due_.push_back({link.id, *link.peer, {reason, std::move(text)}});
    return false;
  }
  bool AddForeign(const Link& link) {
    return Add(link, Goodbye::Reason::kClusterName,
               "the nodes belong to two clusters, which both keep their data: reset the node that "
               "is to change its cluster");
  }
  // Returns the peers that were refused.
  std::vector<NodeId> Carry() {
    std::vector<NodeId> peers;
    for (Due& due : std::exchange(due_, {})) {
      if (connections_.Find(due.link) != nullptr)
        connections_.Refuse(due.link, std::move(due.goodbye));
      peers.push_back(due.peer);
    }
    return peers;
  }

 private:
  struct Due {
    LinkId link;
    NodeId peer;
    Goodbye goodbye;
  };

  Connections& connections_;
  std::vector<Due> due_;
  Instant next_ = Instant::InfinitePast();
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_REFUSALS_H_
