// The node: where membership, metadata and the controller are wired into one state machine.
//
// NodeCore, in core/, takes one input at a time, such as a frame, a tick or a command, and hands it
// to the part that it is for. It then draws the consequences in a fixed order, and returns them as
// one batch of effects. runtime/ carries that batch out, on real or simulated ports.
//
// MetadataProtocol is the middle step of that order in a cluster with metadata. Its Decide()
// applies a newly committed version, renews the leases, gets the report of the node's job, and lets
// the controller propose the next version if this node is the controller.

#ifndef CLUSTERKIT_NODE_METADATA_PROTOCOL_H_
#define CLUSTERKIT_NODE_METADATA_PROTOCOL_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "controller/controller.h"
#include "controller/recovery.h"
#include "health/probing.h"
#include "membership/job.h"
#include "membership/protocol.h"
#include "metadata/absences.h"
#include "metadata/bootstrap/cluster_choice.h"
#include "metadata/command_queue.h"
#include "metadata/health_publisher.h"
#include "metadata/health_subscriber.h"
#include "metadata/leases.h"
#include "metadata/neighbours.h"
#include "metadata/participant.h"
#include "metadata/projection.h"
#include "metadata/refusals.h"
#include "metadata/relay.h"
#include "metadata/replication.h"
#include "metadata/status.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

// What a node brings along when it begins to go by metadata.
struct Entrance {
  enum class From : uint8_t {
    kDisk,
    kPeer,    // The node joins, or goes over to a new generation.
    kSwitch,  // `raft_driver` has committed the switch, or a bootstrap.
    kMaker,   // The node has made a new generation, or a group of its own.
  } from = From::kDisk;
  Saved saved;
  std::optional<VoteLedgerState> ledger;  // Of elections by gossip. It is kept as it is.
  std::unique_ptr<RaftDriver> raft_driver = nullptr;
  std::vector<Command> deferred = {};  // Given during the switch.
};

// Hands each input to the part that it is for, and draws the consequences in one fixed order.
class MetadataProtocol final : public Protocol, private Part {
 public:
  MetadataProtocol(const Parts& parts, Entrance entrance);

  bool Hears(Link& link, const Message& message) override;
  void OnHeader(Link& link, const Message& message, bool current) override;
  void OnPong(const Header& header, const Heartbeat& pong, Instant sent) override;
  void OnBody(Link& link, const Message& message) override { participant_->OnBody(link, message); }
  void OnProbe(Link& link, std::string_view bytes) override { probing_.OnProbe(link, bytes); }
  void OnOtherCluster(const Link& link, const Hello& hello, bool trusted) override;
  absl::Status Execute(const Command& command) override;
  void OnLinked(const NodeId& peer) override;
  void OnNodeAdded(const NodeId& node) override { health_subscriber_.OnPlaced(node); }
  void OnNodeRemoved(const NodeId& node) override;
  void OnNewRole() override { participant_->OnNewRole(); }
  void OnNewJob() override;
  bool OnSaved() override;
  void OnTwin() override { metadata_.OnTwin(); }
  bool SeeksAdmission() const override { return !metadata_.admitted(); }
  void EndAuthority() override { leases_.hosted().RevokeAll(); }
  void OnCron() override;
  bool OnlyProbe() override;
  void Decide() override;
  std::unique_ptr<Protocol> TakeSuccessor() override;
  std::optional<ServeLease::Ends> LeaseEnd() override;
  void Describe(Header& /*header*/) override {}
  void Greet(SeedGreeting& greeting) const override { cluster_choice_.Greet(greeting); }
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
  const CopySet& AcceptedSet() const override;
  bool AtRest() const override;
  bool AwaitsCommit() const override;
  absl::StatusOr<RecoveryPlan> PlanRecovery() override;
  Instant NextDeadline() const override;
  void Save(PersistentState& state) const override;
  void Measure(Metrics::Gauges& gauges) const override;
  void CheckThoroughly(absl::FunctionRef<bool(const NodeId&)> known) override;

 private:
  bool HearsOtherCluster(Link& link, const ControlMessage& message);
  void Apply();
  void PublishStatus();
  void Relink();
  Instant NextPacedWork() const;
  bool HasHostedRequest() const;
  void UpdateReport(Requests requests);

  // --- What keeps this node from stopping or leaving ---------------------------------------------
  bool AnotherMayStay() const;
  bool MayCommit() const;
  OwnDeparture::Ties TiesOfMember();
  void AdvanceDeparture();

  // --- The program's commands --------------------------------------------------------------------
  absl::Status Forget(const NodeId& node);
  void Reset(ResetMode mode);
  // Empty: the overrule is no recovery, and concerns only the data of this node.
  std::optional<absl::Status> RecoverByOverrule();
  const Report* LastReportOf(const NodeId& node) const;  // The node is known. May return null.
  Recovery AssessLosses() const;
  // Unavailable until this node has heard what all members hold that it can reach.
  absl::Status Survey();
  absl::Status Recover(const RecoveryPlan& plan);
  void MakeGeneration(const std::vector<MetadataCommand>& commands);
  void EnterGeneration(const VersionPtr& first, Entrance::From from);

  const Parts& parts_;
  std::optional<VoteLedgerState> ledger_;
  Absences absences_{parts_};
  Refusals refusals_{parts_};
  MetadataStore metadata_;
  Leases leases_;
  MetadataReplication replication_{parts_, metadata_};
  Neighbours neighbours_{parts_, metadata_};
  HealthPublisher health_publisher_{parts_, metadata_};
  HealthSubscriber health_subscriber_{parts_, metadata_};
  Projection projection_{parts_, metadata_};
  CommandQueue commands_{parts_, metadata_};
  Relay relay_{parts_, metadata_};
  Controller controller_{parts_, metadata_, absences_, relay_};
  Probing probing_{parts_, metadata_};
  ClusterChoice cluster_choice_{parts_, metadata_, leases_};
  Status status_;
  std::unique_ptr<Participant> participant_ = job_->Participate({metadata_, commands_, absences_});
  const CopySet no_set_{};

  Report report_;                          // What this node says of itself.
  std::optional<ControlMessage> control_;  // Of the message that is being handled.
  std::vector<Command> deferred_;
  std::optional<Entrance> next_generation_;
  const Instant began_ = now_;
  bool reset_ = false;
  bool new_job_ = false;
  bool forgets_lost_ = false;  // An operator has had a node forgotten, and no commit came since.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_NODE_METADATA_PROTOCOL_H_
