#include "membership/heartbeats.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "clusterkit/failure_detector.h"
#include "clusterkit/gossip_engine.h"
#include "membership/connections.h"
#include "membership/membership.h"
#include "membership/protocol.h"

namespace clusterkit {
namespace {

uint64_t StampOf(Instant sent) {
  // Zero means "no stamp".
  return static_cast<uint64_t>(std::max<int64_t>(absl::ToInt64Nanoseconds(sent.since_origin), 1));
}

}  // namespace

Heartbeats::Heartbeats(const Parts& parts)
    : Part(parts),
      process_(parts.process),
      detector_(parts.detector),
      gossip_(parts.gossip),
      membership_(parts.membership),
      connections_(parts.connections),
      outbox_(parts.outbox),
      protocol_(parts.protocol) {}

Heartbeat Heartbeats::Make(const NodeId& peer, Heartbeat::Kind kind, uint64_t stamp,
                           const Heartbeat* asked, bool news) {
  Heartbeat heartbeat;
  heartbeat.kind = kind;
  heartbeat.stamp = stamp;
  if (const KnownNode* node = table_.Find(peer)) {
    heartbeat.known_details_digest = node->details_digest;
  }
  protocol_->Complete(heartbeat, peer, asked, news);
  if (asked != nullptr && asked->asks_voters) heartbeat.voters = outbox_.durable_facts().voters;
  if (!sparse_) heartbeat.gossip = gossip_.BuildGossip(View(), peer, now_, process_.rng);
  return heartbeat;
}

bool Heartbeats::Send(Link& link, Heartbeat::Kind kind, uint64_t stamp, const Heartbeat* asked) {
  return outbox_.Send(link, Make(*link.peer, kind, stamp, asked, /*news=*/false));
}

void Heartbeats::SendNews(Link& link, Heartbeat::Kind kind, uint64_t stamp) {
  outbox_.SendNews(link, Make(*link.peer, kind, stamp, nullptr, /*news=*/true));
}

void Heartbeats::Ping(const NodeId& peer) {
  Link* link = connections_.Outbound(peer);
  if (link == nullptr) return;
  const auto kind = membership_.Introduces(peer) ? Heartbeat::Kind::kMeet : Heartbeat::Kind::kPing;
  if (!Send(*link, kind, StampOf(now_))) return;
  detector_.OnPingSent(peer, now_);
  gossip_.OnPingSent(peer, now_);
}

void Heartbeats::SendPings() {
  const std::vector<NodeId> peers = sparse_ ? gossip_.PickDuePings(View(), now_)
                                            : gossip_.PickPingTargets(View(), now_, process_.rng);
  for (const NodeId& peer : peers) Ping(peer);
}

// Pings voters ahead of schedule when the lease or the decider needs their answers.
void Heartbeats::AskVoters() {
  const auto [must_hear_all, former_voters, repeats] = protocol_->WhomToHear();
  if (!must_hear_all && !serving_.NeedsAnswers(View(), now_)) return;
  if (now_ < next_question_) return;
  // If the lease has not grown, the voters that were asked last gave too few answers.
  const Instant lease = serving_.lease()->until();
  const bool again = std::exchange(lease_when_asked_, lease) == lease;
  next_question_ = now_ + options_.RankUnit();
  const std::vector<NodeId> voters =
      must_hear_all || again ? View().voters() : gossip_.PickVoters(View());
  for (const NodeId& voter : voters) {
    const std::optional<Instant> asked = detector_.PingOutstandingSince(voter);
    if (!asked || (repeats && now_ - *asked >= options_.StallTimeout())) Ping(voter);
  }
  for (const NodeId& former : former_voters) {
    if (!detector_.PingOutstandingSince(former)) Ping(former);
  }
}

void Heartbeats::AnnounceStep(bool to_voters) {
  step_waits_ = new_step_ = true;
  step_asks_voters_ = step_asks_voters_ || to_voters;
}

void Heartbeats::Flush() {
  if (step_waits_ && (announce_ || now_ >= next_step_)) {
    announce_ = true;
    ask_voters_ = std::exchange(step_asks_voters_, false) || ask_voters_;
    step_waits_ = false;
    next_step_ = now_ + kBetweenSteps;
  }
  const bool to_replicas = std::exchange(new_step_, false);
  const bool to_all = std::exchange(announce_, false);
  if ((!to_all && !to_replicas) || HostIsStalled()) return;
  for (const NodeId& peer : table_.Near()) {
    Link* link = connections_.Outbound(peer);
    if (link == nullptr || (!to_all && table_.Find(peer)->role != Role::kReplica)) continue;
    if (ask_voters_ && View().IsVoter(peer)) {
      // A new primary needs the voters' answers to this announcement, for its lease and its vote.
      SendNews(*link, Heartbeat::Kind::kPing, StampOf(now_));
      detector_.OnPingSent(peer, now_);
      gossip_.OnPingSent(peer, now_);
    } else {
      SendNews(*link, Heartbeat::Kind::kPong, 0);
    }
  }
  ask_voters_ = false;
}

// Sends this primary's replicas a heartbeat now, for news that only replicas need.
void Heartbeats::TellReplicas() {
  if (!IsPrimary()) return;
  const std::shared_ptr<const ClusterView> view = SharedView();
  for (const NodeView* node : view->shard_nodes()) {
    if (node->primary != table_.self_id()) continue;
    if (Link* link = connections_.Outbound(node->id)) {
      SendNews(*link, Heartbeat::Kind::kPong, 0);
    }
  }
}

}  // namespace clusterkit
