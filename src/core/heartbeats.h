// The pings and pongs that a node sends. Inbox receives those of its peers.

#ifndef CLUSTERKIT_CORE_HEARTBEATS_H_
#define CLUSTERKIT_CORE_HEARTBEATS_H_

#include <cstdint>
#include <memory>

#include "core/outbox.h"
#include "core/part.h"

namespace clusterkit {

class Heartbeats : private Part {
 public:
  explicit Heartbeats(const Platform& platform);

  // `asked` is the ping that this heartbeat answers.
  bool Send(Link& link, Heartbeat::Kind kind, uint64_t stamp, const Heartbeat* asked = nullptr);
  void Ping(const NodeId& peer);
  void SendPings();
  void AskVoters();
  // All peers are to hear at the end of this input what the node says of itself.
  void Announce() { announce_ = true; }
  // The voters are to answer that announcement, too.
  void AnnounceToVoters() { announce_ = ask_voters_ = true; }
  bool announcing() const { return announce_; }
  void Flush();
  void TellReplicas();

 private:
  // `news`: the heartbeat waits for the save.
  Heartbeat Make(const NodeId& peer, Heartbeat::Kind kind, uint64_t stamp, const Heartbeat* asked,
                 bool news);
  void SendNews(Link& link, Heartbeat::Kind kind, uint64_t stamp);

  Process& process_;
  OwnShard& shard_;
  FailureDetector& detector_;
  GossipEngine& gossip_;
  Membership& membership_;
  Connections& connections_;
  Outbox& outbox_;
  const std::unique_ptr<Decider>& decider_;
  bool announce_ = false, ask_voters_ = false;
  Instant next_question_ = now_;
  Instant lease_when_asked_ =
      Instant::InfinitePast();  // The end of the lease at the last question.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CORE_HEARTBEATS_H_
