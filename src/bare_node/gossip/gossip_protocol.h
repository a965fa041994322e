// Decisions by gossip, as in Redis Cluster: the default of a bare node.
//
// There is no controller and no agreed metadata. Each primary claims its own slots in its
// heartbeats, together with a config epoch, and the claim with the greater epoch wins (Claims).
// When a primary fails, its freshest replica asks the voters for a new, greater epoch (Candidate).
// Each voter grants an epoch to one candidate only (Acceptor). The winner claims the slots under
// that epoch, and so all nodes come to prefer its claim.
//
// This folder gets corrections, but no new features.

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_GOSSIP_PROTOCOL_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_GOSSIP_PROTOCOL_H_

#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "bare_node/data_guard.h"
#include "bare_node/gossip/acceptor.h"
#include "bare_node/gossip/candidate.h"
#include "bare_node/gossip/claims.h"
#include "bare_node/gossip/forgetting.h"
#include "bare_node/gossip/lease_grants.h"
#include "bare_node/gossip/own_slots.h"
#include "bare_node/gossip/peer_roles.h"
#include "bare_node/gossip/voters.h"
#include "bare_node/own_shard.h"
#include "membership/part.h"
#include "membership/protocol.h"

namespace clusterkit {

// OwnData runs the data guard, and tells the host that safe writes wait for metadata.

class Voters;

class OwnData : private Part {
 public:
  OwnData(const BareParts& parts, Voters& voters);

  // `stored`: see Protocol::AcceptedSet.
  void Advance(const CopySet& stored);

 private:
  void Guard(const CopySet& stored);
  void BeginHistory();

  Process& process_;
  OwnShard& shard_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  EffectRunner& effects_;
  OwnRole& role_;
  Voters& voters_;
};

// Hands each input to the part that it is for, and draws the consequences in one fixed order.
class GossipProtocol : public Protocol, protected Part {
 public:
  GossipProtocol(const BareParts& parts, std::optional<VoteLedgerState> ledger);

  bool Hears(Link& link, const Message& message) override;
  void OnHeader(Link& link, const Message& message, bool current) override;
  void OnPong(const Header& header, const Heartbeat& pong, Instant sent) override;
  void OnBody(Link& link, const Message& message) override;
  absl::Status Execute(const Command& command) override;
  void OnLinked(const NodeId& peer) override;
  void OnNodeAdded(const NodeId& node) override;
  void OnNodeRemoved(const NodeId& node) override;
  void OnNewRole() override;
  void OnReplicationReported() override;
  bool OnSaved() override;
  void OnCron() override;
  void Decide() override;
  std::optional<ServeLease::Ends> LeaseEnd() override;
  void Describe(Header& header) override;
  std::vector<Voter> CountedVoters() override;
  uint64_t Promises() const override;
  bool HasOpenVote() const override;
  void Complete(Heartbeat& heartbeat, const NodeId& peer, const Heartbeat* asked,
                bool durable) override;
  Questions WhomToHear() const override;
  bool GoesByGossip() const override { return true; }
  bool ElectionIsOpen(const ShardId& shard) const override;
  bool Confirmed() override;
  const CopySet& AcceptedSet() const override { return no_set_; }
  bool AtRest() const override;
  Instant NextDeadline() const override;
  void Save(PersistentState& state) const override;
  void Measure(Metrics::Gauges& gauges) const override;
  void CheckThoroughly(absl::FunctionRef<bool(const NodeId&)> known) override;

 protected:
  const Voters& voters() const { return voters_; }
  void AdvanceDeparture();
  // While this is true the node neither stands, votes, serves nor supports a lease.
  virtual bool Frozen() const { return false; }

 private:
  absl::Status Reset(ResetMode mode);
  void FollowNextPrimary();

  Process& process_;
  BareNode& node_;
  OwnShard& shard_;
  Membership& membership_;
  Outbox& outbox_;
  EffectRunner& effects_;
  Peers& peers_;
  OwnRole& role_;
  SlotTransfers& moves_;

  LeaseGrants grants_;
  Voters voters_;
  Claims claims_;
  PeerRoles roles_;
  Acceptor acceptor_;
  Candidate candidate_;
  OwnData data_;
  OwnSlots slots_;
  Forgetting forgetting_;
  const CopySet no_set_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_GOSSIP_PROTOCOL_H_
