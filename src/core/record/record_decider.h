// RecordDecider decides by the metadata: nodes ask, the controller grants, and all nodes apply.

#ifndef CLUSTERKIT_CORE_RECORD_RECORD_DECIDER_H_
#define CLUSTERKIT_CORE_RECORD_RECORD_DECIDER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/decider.h"
#include "core/record/absences.h"
#include "core/record/candidacy.h"
#include "core/record/command_queue.h"
#include "core/record/controller.h"
#include "core/record/exports.h"
#include "core/record/health_publisher.h"
#include "core/record/health_subscriber.h"
#include "core/record/in_sync.h"
#include "core/record/leases.h"
#include "core/record/metadata_replication.h"
#include "core/record/metadata_store.h"
#include "core/record/neighbours.h"
#include "core/record/probing.h"
#include "core/record/projection.h"
#include "core/record/refusals.h"
#include "core/record/relay.h"
#include "core/record/status.h"
#include "core/seeds/allegiance.h"
#include "engine/record/recovery.h"

namespace clusterkit::record {

// What a node brings along when it begins to go by metadata.
struct Entrance {
  enum class From : uint8_t {
    kDisk,
    kPeer,    // The node joins, or goes over to a new generation.
    kSwitch,  // `agreement` has committed the switch, or a founding.
    kMaker,   // The node has made a new generation, or a group of its own.
  } from = From::kDisk;
  Saved saved;
  std::optional<VoteLedgerState> ledger;  // Of elections by gossip. It is kept as it is.
  std::unique_ptr<Agreement> agreement = nullptr;
  std::vector<Command> deferred = {};  // Given during the switch.
};

// Hands each input to the part that it is for, and draws the consequences in one fixed order.
class RecordDecider final : public Decider, private Part {
 public:
  RecordDecider(const Platform& platform, Entrance entrance);

  bool Hears(Link& link, const Message& message) override;
  void OnHeader(Link& link, const Message& message, bool current) override;
  void OnPong(const Header& header, const Heartbeat& pong, Instant sent) override;
  void OnBody(Link& link, const Message& message) override;
  void OnProbe(Link& link, std::string_view bytes) override { probing_.OnProbe(link, bytes); }
  void OnOtherCluster(const Link& link, const Hello& hello, bool trusted) override;
  absl::Status Execute(const Command& command) override;
  void OnLinked(const NodeId& peer) override;
  void OnNodeAdded(const NodeId& node) override { health_subscriber_.OnPlaced(node); }
  void OnNodeRemoved(const NodeId& node) override;
  void OnNewRole() override { candidacy_.OnNewRole(); }
  void OnReplicationReported() override {}
  bool OnSaved() override;
  void OnTwin() override { metadata_.OnTwin(); }
  void EndAuthority() override { leases_.hosted().RevokeAll(); }
  void OnCron() override;
  bool OnlyProbe() override;
  void Decide() override;
  std::unique_ptr<Decider> TakeSuccessor() override;
  std::optional<ServeLease::Ends> LeaseEnd() override;
  void Describe(Header& /*header*/) override {}
  void Greet(SeedGreeting& greeting) const override { allegiance_.Greet(greeting); }
  std::vector<Voter> CountedVoters() override { return {}; }
  uint64_t Promises() const override { return 0; }
  bool HasOpenVote() const override { return false; }
  void Complete(Heartbeat& heartbeat, const NodeId& peer, const Heartbeat* asked,
                bool durable) override;
  Questions WhomToHear() const override;
  bool LearnsByGossip() const override { return false; }  // The metadata names the members.
  bool IsFar(const NodeId& node) const override { return neighbours_.IsFar(node); }
  std::vector<NodeId> WhomItConcerns(const NodeId& node) const override {
    return neighbours_.Concerned(node);
  }
  bool ElectionIsOpen(const ShardId& /*shard*/) const override { return false; }
  bool Confirmed() override { return leases_.ends().serve > now_; }
  const CopySet& AcceptedSet() const override { return in_sync_.recorded(); }
  bool AtRest() const override;
  bool AwaitsCommit() const override;
  absl::StatusOr<RecoveryPlan> PlanRecovery() override;
  Instant NextDeadline() const override;
  void Save(PersistentState& state) const override;
  void Measure(Metrics::Gauges& gauges) const override;
  void CheckThoroughly(absl::FunctionRef<bool(const NodeId&)> known) override;

 private:
  // record_decider.cc
  bool HearsOtherCluster(Link& link, const Note& note);
  void Apply();
  void PublishStatus();
  void Relink();
  Instant NextPacedWork() const;
  void DecideOwnPart(Requests& requests);
  bool HasHostedRequest() const;
  void UpdateReport(Requests requests);

  // record_departure.cc
  // A primary that is hosted here has a replica that could take over.
  bool HostedMayHandOver() const;
  bool AnotherMayStay() const;
  bool WaitsForReleases() const;
  void AdvanceDeparture();

  // record_commands.cc
  absl::Status Forget(const NodeId& node);
  absl::Status Reset(ResetMode mode);
  absl::Status Overrule();
  const Report* LastReportOf(const NodeId& node) const;  // The node is known. May return null.
  Recovery AssessLosses() const;
  // Unavailable until this node has heard what all members hold that it can reach.
  absl::Status Survey();
  absl::Status Recover(const RecoveryPlan& plan);
  void MakeGeneration(const std::vector<MetadataCommand>& commands);
  void EnterGeneration(const VersionPtr& first, Entrance::From from);

  const Platform& platform_;
  OwnShard& shard_;
  std::optional<VoteLedgerState> ledger_;
  Absences absences_{platform_};
  Refusals refusals_{platform_};
  MetadataStore metadata_;
  Leases leases_;
  MetadataReplication replication_{platform_, metadata_};
  Neighbours neighbours_{platform_, metadata_};
  HealthPublisher health_publisher_{platform_, metadata_};
  HealthSubscriber health_subscriber_{platform_, metadata_};
  Projection projection_{platform_, metadata_};
  Candidacy candidacy_{platform_, metadata_};
  InSync in_sync_{platform_, metadata_, candidacy_, absences_};
  Exports exports_{platform_, metadata_};
  CommandQueue commands_{platform_, metadata_};
  Relay relay_{platform_, metadata_};
  Controller controller_{platform_, metadata_, absences_, relay_};
  Probing probing_{platform_, metadata_};
  Allegiance allegiance_{platform_, metadata_, leases_};
  Status status_;

  Report report_;             // What this node says of itself.
  std::optional<Note> note_;  // Of the message that is being handled.
  std::vector<Command> deferred_;
  std::optional<Entrance> next_generation_;
  const Instant began_ = now_;
  bool reset_ = false;
  bool forgets_lost_ = false;  // An operator has had a node forgotten, and no commit came since.
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_CORE_RECORD_RECORD_DECIDER_H_
