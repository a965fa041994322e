// SwitchingDecider goes by the rules of release 0.1 until the node has cluster metadata.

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
#include "core/record/agreement.h"
#include "core/record/record_decider.h"
#include "core/record/refusals.h"

namespace clusterkit::record {

// When all nodes of a cluster with safe writes are ready, and agree on its configuration, the
// smallest voter makes a first version. Each node that takes the version is sealed: it stops the
// old rules, and tells which in-sync sets it knows. The controller then commits the version as in
// force, or as abandoned. A node that declines, or sees the attempt abandoned, shows a greater
// ballot, which unseals the others. Model: verification/switch.pml.
class SwitchingDecider final : public GossipDecider {
 public:
  SwitchingDecider(const Platform& platform, std::optional<VoteLedgerState> ledger, Saved saved);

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

  void OnSwitchNote(const NodeId& from, const Note& note);
  bool OnRecordShown(Link& link, const Note& note);
  bool IsForeign(const Content& content);
  // The digest of the configuration that this node would switch with. Zero: it is not ready.
  uint64_t Readiness();
  uint64_t Digest();  // Cached, because each heartbeat under a seal carries the digest.
  void Found();
  void BeginSeal(const VersionPtr& first);
  // Shows a ballot above `over`. That ends this node's seal, and tells the others to end theirs.
  void Decline(const Ballot& over);
  void ChangeBallot(const Ballot& ballot);
  void Control();
  void ExecuteDeferred();
  bool InMinority() const { return platform_.shard.serving.reason() == DownReason::kMinority; }
  bool SealLacksMajority() const;
  bool MayAgreeTo(const Version& first);
  bool TakesPartNow(const NodeId& node) const;
  void Explain(const std::string& why);
  Seal OwnSeal();
  std::optional<VoteLedgerState> Ledger() const;

  const Platform& platform_;
  Absences absences_{platform_};
  Refusals refusals_{platform_};
  Ballot ballot_, durable_ballot_;
  uint64_t ballot_save_ = 0;
  uint64_t store_;                     // Saved::store.
  std::unique_ptr<Agreement> sealed_;  // Null: the node goes by the old rules.
  Instant sealed_at_ = now_;
  std::vector<Command> deferred_;
  VersionPtr shown_;  // A peer's metadata, which this node is about to join.
  absl::btree_map<NodeId, Heard> heard_;
  absl::btree_set<NodeId> unwilling_;  // Peers that were last heard without a note.
  bool explained_ = false, explained_seal_ = false;
  uint64_t ready_ = 0;
  std::pair<uint64_t, uint64_t> digest_;  // With the generation of the table that it is of.
  Instant changed_at_ = now_;             // Of the digest.
  Instant next_attempt_ = now_;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_CORE_RECORD_SWITCHING_DECIDER_H_
