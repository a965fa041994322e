// Inbox admits the sender of a message, applies the header, and hands on the body.

#ifndef CLUSTERKIT_MEMBERSHIP_INBOX_H_
#define CLUSTERKIT_MEMBERSHIP_INBOX_H_

#include <memory>

#include "clusterkit/node_status.h"
#include "membership/links.h"
#include "membership/part.h"

namespace clusterkit {

class Inbox : private Part {
 public:
  explicit Inbox(const Parts& parts);

  void OnMessage(Link& link, const Message& message);
  void InjectFaults(const FaultInjection& faults) { faults_ = faults; }
  const FaultInjection& injected_faults() const { return faults_; }

 private:
  void PassOver(const Link& link, FrameRefusal reason);
  bool LoseByInjection(const Link& link, const Message& message);
  bool AdmitSender(Link& link, const Message& message);
  void RefuseFrame(const Link& link, FrameRefusal reason, Goodbye goodbye);
  // Returns false if the sender has sent a later header on its other link.
  bool NoteFacts(const Link& link, const Header& header);
  void ApplyVoting(const Header& header);
  void ApplyDetails(const Header& header);
  void OnHeartbeat(Link& link, const Header& header, const Heartbeat& heartbeat);
  void OnPong(Link& link, const Header& header, const Heartbeat& heartbeat);

  FailureDetector& detector_;
  GossipEngine& gossip_;
  Membership& membership_;
  Connections& connections_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  Addresses& addresses_;
  HealthMonitor& health_;
  Peers& peers_;
  const std::unique_ptr<Protocol>& protocol_;
  FaultInjection faults_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_INBOX_H_
