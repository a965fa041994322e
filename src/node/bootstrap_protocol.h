// BootstrapProtocol leads a node with seeds to its first metadata: a peer's, or that of a
// bootstrap.

#ifndef CLUSTERKIT_NODE_BOOTSTRAP_PROTOCOL_H_
#define CLUSTERKIT_NODE_BOOTSTRAP_PROTOCOL_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "membership/protocol.h"
#include "metadata/bootstrap/sealing.h"
#include "metadata/bootstrap/start_over.h"
#include "metadata/bootstrap/unjoined_peers.h"
#include "metadata/refusals.h"

namespace clusterkit::metadata {

// The node owns nothing and serves nothing meanwhile.
class BootstrapProtocol final : public Protocol, private Part {
 public:
  BootstrapProtocol(const Parts& parts, std::optional<VoteLedgerState> ledger, const Saved& saved);
  BootstrapProtocol(const Parts& parts, const FreshStart& start);

  bool Hears(Link& link, const Message& message) override;
  void OnHeader(Link& link, const Message& message, bool current) override;
  void OnPong(const Header& /*header*/, const Heartbeat& /*pong*/, Instant /*sent*/) override {}
  void OnBody(Link& /*link*/, const Message& /*message*/) override {}
  absl::Status Execute(const Command& command) override;
  void OnLinked(const NodeId& /*peer*/) override { review_due_ = true; }
  void OnNodeAdded(const NodeId& /*node*/) override {}
  void OnNodeRemoved(const NodeId& node) override { unjoined_.Untrack(node); }
  void OnNewRole() override {}
  bool OnSaved() override;
  void OnCron() override;
  void Decide() override;
  std::unique_ptr<Protocol> TakeSuccessor() override;
  std::optional<ServeLease::Ends> LeaseEnd() override { return std::nullopt; }
  void Describe(Header& /*header*/) override {}
  std::vector<Voter> CountedVoters() override { return {}; }
  uint64_t Promises() const override { return 0; }
  bool HasOpenVote() const override { return false; }
  void Complete(Heartbeat& heartbeat, const NodeId& peer, const Heartbeat* asked,
                bool durable) override;
  Questions WhomToHear() const override { return {}; }
  bool LearnsByGossip() const override { return false; }
  std::string WhyNoCluster() const override;
  bool ElectionIsOpen(const ShardId& /*shard*/) const override { return false; }
  bool Confirmed() override { return false; }
  const CopySet& AcceptedSet() const override { return no_set_; }
  bool AtRest() const override { return false; }
  absl::StatusOr<RecoveryPlan> PlanRecovery() override;
  absl::Status Bootstrap(const BootstrapOrder& order) override;
  Instant NextDeadline() const override { return Instant::InfiniteFuture(); }
  void Save(PersistentState& state) const override;
  void Measure(Metrics::Gauges& /*gauges*/) const override {}
  void CheckThoroughly(absl::FunctionRef<bool(const NodeId&)> /*known*/) override {}

 private:
  bool sealed() const { return sealing_.raft_driver() != nullptr; }
  void OnShown(const NodeId& from, const ControlMessage& message);
  void OnOffer(const NodeId& from, const ControlMessage& message, const VersionPtr& first);
  void LinkToFounders();
  void DropLostPeers();
  void Control();
  void Propose();
  void FoundAlone(const Charter& charter);
  void AskArbiter();

  const Parts& parts_;
  std::optional<VoteLedgerState> ledger_;  // Of elections by gossip. It is kept as it is.
  Sealing sealing_;
  UnjoinedPeers unjoined_;
  Refusals refusals_{parts_};
  const CopySet no_set_;
  bool review_due_ = true;
  // At most one of these leads to the next protocol.
  VersionPtr shown_, own_;  // A peer's metadata, or what an arbiter has let this node make.
  std::optional<FreshStart> fresh_start_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_NODE_BOOTSTRAP_PROTOCOL_H_
