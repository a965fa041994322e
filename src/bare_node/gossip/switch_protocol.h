// SwitchProtocol goes by gossip until the node has cluster metadata.

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_SWITCH_PROTOCOL_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_SWITCH_PROTOCOL_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "bare_node/gossip/gossip_protocol.h"
#include "bare_node/own_shard.h"
#include "metadata/absences.h"
#include "metadata/bootstrap/sealing.h"
#include "metadata/refusals.h"
#include "node/metadata_protocol.h"

namespace clusterkit::metadata {

// When all nodes of a cluster with safe writes are ready, and agree on its configuration, the
// smallest voter makes a first version. Each node that seals the version stops deciding by gossip.
//
// Releases up to 0.4 could keep in-sync sets in the voters' ledgers. Gossip would elect a copy that
// lacks safe writes, so a node with such a state is Frozen(), and its seal carries the sets.
class SwitchProtocol final : public GossipProtocol {
 public:
  SwitchProtocol(const BareParts& parts, std::optional<VoteLedgerState> ledger, const Saved& saved);

  void OnRestart() override;
  bool Hears(Link& link, const Message& message) override;
  void OnHeader(Link& link, const Message& message, bool current) override;
  void OnPong(const Header& header, const Heartbeat& pong, Instant sent) override;
  void OnBody(Link& link, const Message& message) override;
  absl::Status Execute(const Command& command) override;
  void OnNodeRemoved(const NodeId& node) override;
  bool OnSaved() override;
  void OnCron() override;
  void Decide() override;
  std::unique_ptr<Protocol> TakeSuccessor() override;
  std::optional<ServeLease::Ends> LeaseEnd() override;
  void Complete(Heartbeat& heartbeat, const NodeId& peer, const Heartbeat* asked,
                bool durable) override;
  const CopySet& AcceptedSet() const override;
  bool AtRest() const override;
  bool AwaitsCommit() const override { return !deferred_.empty() && !InMinority(); }
  Instant NextDeadline() const override;
  void Save(PersistentState& state) const override;

 private:
  struct Heard {
    uint64_t incarnation = 0, serial = 0;
    uint64_t ready = 0;
    Ballot ballot;
    std::optional<Seal> seal;  // For the ballot that this node is sealed in.
  };

  // Null: the node goes by gossip.
  RaftDriver* sealed() const { return sealing_.raft_driver(); }
  bool Frozen() const override { return stored_ && options_.safe_writes; }
  void OnSwitchMessage(const NodeId& from, const ControlMessage& message);
  bool OnMetadataShown(Link& link, const ControlMessage& message);
  bool IsForeign(const Content& content);
  // The digest of the configuration that this node would switch with. Zero: it is not ready.
  uint64_t Readiness();
  uint64_t Digest();  // Cached, because each heartbeat under a seal carries the digest.
  void Found();
  void OnSealed();
  void Control();
  void ExecuteDeferred();
  bool InMinority() const { return parts_.shard.serving.reason() == DownReason::kMinority; }
  bool SealLacksMajority() const;
  bool MayAgreeTo(const Version& first);
  bool TakesPartNow(const NodeId& node);
  bool MayLeaveOutEarly(const NodeId& node);
  void Explain(const std::string& why);
  Seal OwnSeal();
  std::optional<VoteLedgerState> Ledger() const;

  const BareParts& parts_;
  Absences absences_{parts_};
  Refusals refusals_{parts_};
  Sealing sealing_;
  // The ledger as it was loaded, and the voters at that time. Empty: it matters to no safe write.
  std::optional<VoteLedgerState> stored_;
  std::vector<NodeId> stored_voters_;
  bool lost_voters_ = false;  // One of those has ceased to be a voter since.
  std::vector<Command> deferred_;
  VersionPtr shown_;  // A peer's metadata, which this node is about to join.
  absl::btree_map<NodeId, Heard> heard_;
  absl::btree_set<NodeId> unwilling_;  // Peers that were last heard without a message.
  bool explained_ = false, explained_seal_ = false;
  uint64_t ready_ = 0;
  std::pair<uint64_t, uint64_t> digest_;  // With the generation of the table that it is of.
  Instant changed_at_ = now_;             // Of the digest.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_SWITCH_PROTOCOL_H_
