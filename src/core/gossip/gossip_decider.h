// GossipDecider decides as Redis does: each node claims its own slots, and the slot owners vote.

#ifndef CLUSTERKIT_CORE_GOSSIP_GOSSIP_DECIDER_H_
#define CLUSTERKIT_CORE_GOSSIP_GOSSIP_DECIDER_H_

#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "core/decider.h"
#include "core/gossip/acceptor.h"
#include "core/gossip/candidate.h"
#include "core/gossip/claims.h"
#include "core/gossip/forgetting.h"
#include "core/gossip/lease_grants.h"
#include "core/gossip/own_data.h"
#include "core/gossip/own_slots.h"
#include "core/gossip/peer_roles.h"
#include "core/gossip/voters.h"

namespace clusterkit {

// Hands each input to the part that it is for, and draws the consequences in one fixed order.
class GossipDecider : public Decider, protected Part {
 public:
  GossipDecider(const Platform& platform, std::optional<VoteLedgerState> ledger);
  // Must be called after the node table has been loaded.
  virtual void OnRestart() {}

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
  // While this is true the node neither stands, votes, serves nor supports a lease.
  virtual bool Frozen() const { return false; }

 private:
  absl::Status Reset(ResetMode mode);
  void FollowNextPrimary();

  Process& process_;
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

#endif  // CLUSTERKIT_CORE_GOSSIP_GOSSIP_DECIDER_H_
