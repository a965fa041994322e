// Heartbeats sends this node's pings and pongs. Inbox receives those of the peers.

#ifndef CLUSTERKIT_MEMBERSHIP_HEARTBEATS_H_
#define CLUSTERKIT_MEMBERSHIP_HEARTBEATS_H_

#include <cstdint>
#include <memory>

#include "membership/outbox.h"
#include "membership/part.h"

namespace clusterkit {

class Heartbeats : private Part {
 public:
  explicit Heartbeats(const Parts& parts);

  // `asked` is the ping that this heartbeat answers.
  bool Send(Link& link, Heartbeat::Kind kind, uint64_t stamp, const Heartbeat* asked = nullptr);
  void Ping(const NodeId& peer);
  void SendPings();
  void AskVoters();
  // Has this node's state announced to all peers at the end of the input.
  void Announce() { announce_ = true; }
  // Announces likewise, and asks the voters to answer.
  void AnnounceToVoters() { announce_ = ask_voters_ = true; }
  // For a change of which a tool makes many in a row, and tells the other primaries itself. Changes
  // within kBetweenSteps share an announcement, but all replicas hear of each at once.
  static constexpr absl::Duration kBetweenSteps = absl::Milliseconds(10);
  void AnnounceStep(bool to_voters);
  Instant NextDeadline() const { return step_waits_ ? next_step_ : Instant::InfiniteFuture(); }
  bool announcing() const { return announce_; }
  // In a sparse cluster the protocol chooses the gossip, and no peer is pinged at random.
  void SetSparse(bool sparse) { sparse_ = sparse; }
  void Flush();
  void TellReplicas();

 private:
  // `news` says that the heartbeat waits for the save.
  Heartbeat Make(const NodeId& peer, Heartbeat::Kind kind, uint64_t stamp, const Heartbeat* asked,
                 bool news);
  void SendNews(Link& link, Heartbeat::Kind kind, uint64_t stamp);

  Process& process_;
  FailureDetector& detector_;
  GossipEngine& gossip_;
  Membership& membership_;
  Connections& connections_;
  Outbox& outbox_;
  const std::unique_ptr<Protocol>& protocol_;
  bool announce_ = false, ask_voters_ = false, sparse_ = false;
  bool step_waits_ = false, step_asks_voters_ = false, new_step_ = false;
  Instant next_step_ = Instant::InfinitePast();
  Instant next_question_ = now_;
  Instant lease_when_asked_ =
      Instant::InfinitePast();  // The end of the lease at the last question.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_HEARTBEATS_H_
