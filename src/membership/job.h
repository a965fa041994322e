// A job: what a node is for, beside being a member of its cluster.
//
// All nodes share links, gossip, failure detection and the metadata, and those parts know the job
// only by this interface. There are three jobs:
//
// - BareNode is one copy of one shard, whose data the program replicates itself.
// - GroupNode is a worker, which owns slots and holds no data.
// - ServiceNode hosts replicas of many shards, and is none itself.
//
// In a cluster with metadata the job takes part through its metadata::Participant.

#ifndef CLUSTERKIT_MEMBERSHIP_JOB_H_
#define CLUSTERKIT_MEMBERSHIP_JOB_H_

#include <memory>
#include <optional>

#include "absl/status/status.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/message.h"
#include "clusterkit/replication_status.h"
#include "membership/own_departure.h"
#include "membership/part.h"

namespace clusterkit {

namespace metadata {
class Participant;
struct ParticipantContext;
}  // namespace metadata

// The defaults are those of a node that is no copy of a shard.
class Job : protected Part {
 public:
  // The copy that the node itself is. The references are valid until the job's next change.
  struct OwnData {
    const ReplicationStatus& replication;
    const std::shared_ptr<const OpenSlots>& open_slots;  // Each change makes a new value.
    const std::shared_ptr<const ShardCopies>& copies;
    bool missing = false;  // See ClusterView::data_missing().
    bool steps_down = false;
  };

  virtual ~Job() = default;

  // This job outlives the result.
  virtual std::unique_ptr<metadata::Participant> Participate(
      const metadata::ParticipantContext& context) = 0;

  // --- What the node shows and says --------------------------------------------------------------
  virtual OwnData data() const { return {no_replication_, no_open_slots_, no_copies_}; }
  // Fills in the job's part of the facts that all messages carry.
  virtual void Describe(Header& header) const { header.progress_unknown = true; }
  // Fills in what may differ from one message to the next.
  virtual void Complete(Header& /*header*/, const std::optional<NodeId>& /*peer*/) const {}

  // --- What happens here -------------------------------------------------------------------------
  // The node table already shows the new role. `data_kept` says that the node's data belongs to
  // its present shard.
  virtual void OnNewRole(bool /*data_kept*/, SlotMigrationChanged::Cause /*cause*/) {}
  virtual void OnPrimaryFailed() {}
  virtual void OnCron() {}
  virtual Instant NextDeadline() const { return Instant::InfiniteFuture(); }
  // Returns whether the job has nothing under way that time alone advances.
  virtual bool AtRest() const { return true; }

  // --- Departures --------------------------------------------------------------------------------
  // See Node::HandOver, Stop and Leave. An error means that nothing has changed.
  virtual absl::Status Depart(Departure kind, absl::Duration at_most) = 0;
  // The protocol calls this after each input, with the ties that it knows of.
  virtual void AdvanceDeparture(OwnDeparture::Ties ties);
  virtual void EndDeparture(absl::Status status);

 protected:
  explicit Job(const Parts& parts);

  // Peers are to hear what this node is before it goes, or they would take it for a primary that
  // has failed.
  bool HasUntoldNews() const;
  void Carry(OwnDeparture::End end);

  OwnDeparture& departure_;
  EffectRunner& effects_;

 private:
  const Parts& parts_;
  const ReplicationStatus no_replication_{};
  const std::shared_ptr<const OpenSlots> no_open_slots_ = std::make_shared<OpenSlots>();
  const std::shared_ptr<const ShardCopies> no_copies_ = std::make_shared<ShardCopies>();
};

// The answer of a group or a service to a command that would change slots or roles.
absl::Status RefuseSlotCommand(const Options& options);

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_JOB_H_
