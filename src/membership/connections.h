// The links of a node: dialling, closing, and what the end of a link proves.

#ifndef CLUSTERKIT_MEMBERSHIP_CONNECTIONS_H_
#define CLUSTERKIT_MEMBERSHIP_CONNECTIONS_H_

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "clusterkit/node_status.h"
#include "membership/links.h"
#include "membership/part.h"
#include "membership/ready.h"

namespace clusterkit {

// Connections alone owns the links. Handshake identifies the peer at the other end of a link.
class Connections : private Part {
 public:
  explicit Connections(const Parts& parts);

  Link* Find(LinkId id) { return links_.Find(id); }
  Link* Outbound(const NodeId& peer) { return links_.Outbound(peer); }
  Link* Any(const NodeId& peer) { return links_.Any(peer); }
  std::vector<LinkId> AllOf(const NodeId& peer) const { return links_.AllOf(peer); }
  const Links& links() const { return links_; }
  LinkId Accept(const std::string& peer_host);
  // `target` is the node that has to answer, and `whom` the node that is merely expected.
  Link& Dial(const Endpoint& bus, std::optional<NodeId> target, std::optional<NodeId> whom);
  // Has no effect on a far peer.
  void WantDial(const NodeId& peer, bool at_once);
  void WantFirstDial(const NodeId& peer) { links_.WantFirstDial(peer, now_); }
  void SetCrowded(std::vector<NodeId> peers, absl::Duration delay) {
    links_.SetCrowded(std::move(peers), delay);
  }
  void StopDialing(const NodeId& peer) { links_.StopDialing(peer); }
  void DialDue();
  // Marks the link as ready, and closes the peer's former link of the same direction.
  void Bind(Link& link, const NodeId& peer);
  // Sends a hello or a goodbye, which promise nothing and so never wait for the disk.
  void Say(LinkId id, Frame frame) { ready_.prompt.push_back({id, std::move(frame)}); }
  // A link that this node closes is never evidence against the peer.
  void Close(LinkId id);
  bool Detach(LinkId id);  // See NodeCore.
  void CloseAll();
  void CloseOutbound(const NodeId& peer);
  absl::Status Kill(const NodeId& peer, LinksWith which);
  // Sends the goodbye, and closes the link.
  void Refuse(LinkId id, Goodbye goodbye);
  // The transport reports the end of a link. Returns the peer if its health is in question.
  std::optional<NodeId> OnDown(const Link& link, LinkDownCause cause);
  void Expire();
  void ResetDeaf();

 private:
  std::optional<NodeId> NoteEnd(const Link& link, LinkDownCause cause);
  void CloseAbandoned();

  Process& process_;
  Ready& ready_;
  FailureDetector& detector_;
  GossipEngine& gossip_;
  Membership& membership_;
  Links links_;
  Instant stranger_told_ = Instant::InfinitePast();  // When the host last heard of a stranger.
  Instant next_sweep_ = Instant::InfinitePast();     // For abandoned links.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_CONNECTIONS_H_
