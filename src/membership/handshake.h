// Handshake exchanges hello and goodbye, and identifies the peer at the other end of a link.

#ifndef CLUSTERKIT_MEMBERSHIP_HANDSHAKE_H_
#define CLUSTERKIT_MEMBERSHIP_HANDSHAKE_H_

#include <memory>
#include <optional>

#include "membership/links.h"
#include "membership/part.h"

namespace clusterkit {

// Two processes have one node id if a state file was copied. So a new process of a peer is not
// heard while the former process may still run: its links are closed, and it dials again. The new
// process is admitted when the link to the former one breaks, or a ping has been unanswered for
// RoundLength(). If the former process answers instead, both run, and the new one is told to end.
class Handshake : private Part {
 public:
  explicit Handshake(const Parts& parts);

  static void OnSocket(Link& link, const Endpoint& local, const Endpoint& remote);
  void OnLinkUp(Link& link);
  void OnHello(Link& link, const Hello& hello);
  void OnGoodbye(Link& link, const Goodbye& goodbye);

 private:
  // `dialler` is null unless the hello answers another.
  void SendHello(const Link& link, const Hello* dialler);
  std::optional<Goodbye> ObjectionTo(const Link& link, const Hello& hello) const;
  void OnAnswerOfAnother(Link& link, const NodeId& found);
  void OnOutboundReady(Link& link);
  // Returns true if the link was closed.
  bool TurnAwayNewcomer(const Link& link, const Hello& hello);
  // May close all links.
  void EndIfTwin(const Link& link, const Goodbye& goodbye);

  Process& process_;
  FailureDetector& detector_;
  Membership& membership_;
  Connections& connections_;
  Heartbeats& heartbeats_;
  Addresses& addresses_;
  Peers& peers_;
  metadata::SeedDialer& seeds_;
  const std::unique_ptr<Protocol>& protocol_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_HANDSHAKE_H_
