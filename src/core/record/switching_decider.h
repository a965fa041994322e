// SwitchingDecider goes by gossip until the node has cluster metadata.

#ifndef CLUSTERKIT_CORE_RECORD_SWITCHING_DECIDER_H_
#define CLUSTERKIT_CORE_RECORD_SWITCHING_DECIDER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "core/gossip/gossip_decider.h"
#include "core/record/absences.h"
#include "core/record/record_decider.h"
#include "core/record/refusals.h"
#include "core/record/sealing.h"

namespace clusterkit::record {

// When all nodes of a cluster with safe writes are ready, and agree on its configuration, the
// smallest voter makes a first version. Each node that seals the version stops deciding by gossip.
// A node with seeds that has nothing to switch goes on with the FoundingDecider.
//
// Releases up to 0.4 could keep in-sync sets in the voters' ledgers. Gossip would elect a copy that
// lacks safe writes, so a node with such a state is Frozen(), and its seal carries the sets.
class SwitchingDecider final : public GossipDecider {
 public:
  SwitchingDecider(const Platform& platform, std::optional<VoteLedgerState> ledger,
                   const Saved& saved);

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
  std::unique_ptr<Decider> TakeSuccessor() override;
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
  Agreement* sealed() const { return sealing_.agreement(); }
  bool Frozen() const override { return stored_ && options_.safe_writes; }
  void OnSwitchNote(const NodeId& from, const Note& note);
  bool OnRecordShown(Link& link, const Note& note);
  bool IsForeign(const Content& content);
  // The digest of the configuration that this node would switch with. Zero: it is not ready.
  uint64_t Readiness();
  uint64_t Digest();  // Cached, because each heartbeat under a seal carries the digest.
  void Found();
  void OnSealed();
  bool HasNothingToSwitch();
  void Control();
  void ExecuteDeferred();
  bool InMinority() const { return platform_.shard.serving.reason() == DownReason::kMinority; }
  bool SealLacksMajority() const;
  bool MayAgreeTo(const Version& first);
  bool TakesPartNow(const NodeId& node);
  bool MayLeaveOutEarly(const NodeId& node);
  void Explain(const std::string& why);
  Seal OwnSeal();
  std::optional<VoteLedgerState> Ledger() const;

  const Platform& platform_;
  Absences absences_{platform_};
  Refusals refusals_{platform_};
  Sealing sealing_;
  // The ledger as it was loaded, and the voters at that time. Empty: it matters to no safe write.
  std::optional<VoteLedgerState> stored_;
  std::vector<NodeId> stored_voters_;
  bool lost_voters_ = false;  // One of those has ceased to be a voter since.
  std::vector<Command> deferred_;
  VersionPtr shown_;  // A peer's metadata, which this node is about to join.
  absl::btree_map<NodeId, Heard> heard_;
  absl::btree_set<NodeId> unwilling_;  // Peers that were last heard without a note.
  bool explained_ = false, explained_seal_ = false;
  uint64_t ready_ = 0;
  std::pair<uint64_t, uint64_t> digest_;  // With the generation of the table that it is of.
  Instant changed_at_ = now_;             // Of the digest.
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_CORE_RECORD_SWITCHING_DECIDER_H_
