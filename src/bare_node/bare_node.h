// A bare node: one copy of one shard, whose data the program replicates itself.
//
// The node never sees the data. The program reports how far its copy has come, and the node tells
// it which role to play: primary, or replica of some other node. From those reports the engines of
// this folder decide whether the node may serve, which replica is fit to succeed it, when a
// handover is complete, and where a moving slot stands. Elections are held by gossip (gossip/), or
// asked of the controller (BareParticipant) if the cluster has metadata.

#ifndef CLUSTERKIT_BARE_NODE_BARE_NODE_H_
#define CLUSTERKIT_BARE_NODE_BARE_NODE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "bare_node/own_shard.h"
#include "bare_node/slot_transfers.h"
#include "membership/job.h"

namespace clusterkit {

class BareNode final : public Job {
 public:
  explicit BareNode(const Parts& parts);
  const BareParts& parts() const { return parts_; }

  std::unique_ptr<metadata::Participant> Participate(
      const metadata::ParticipantContext& context) override;
  OwnData data() const override;
  void Describe(Header& header) const override;
  void Complete(Header& header, const std::optional<NodeId>& peer) const override;
  void OnNewRole(bool data_kept, SlotMigrationChanged::Cause cause) override;
  void OnPrimaryFailed() override;
  void OnCron() override;
  Instant NextDeadline() const override { return shard_.handover.NextDeadline(); }
  bool AtRest() const override;
  absl::Status Depart(Departure kind, absl::Duration at_most) override;
  void AdvanceDeparture(OwnDeparture::Ties ties) override;
  void EndDeparture(absl::Status status) override;

  // --- The program's reports. See Node for each. -------------------------------------------------
  void OnReplication(const ReplicationStatus& status);
  // Returns false if the report has no effect.
  bool OnStepDown(const std::optional<std::vector<NodeId>>& successors);

  // --- For the protocols -------------------------------------------------------------------------
  Handover::Situation HandoverSituation();
  bool HasSafeCopy() const;
  bool MayDropCopy();
  // Not OK: this node is a replica that is to leave, and safe writes still depend on its copy.
  absl::Status CheckCopyMayLeave();

  void CheckInvariants() const;

 private:
  void SendProgress(bool final);

  const BareParts parts_;
  OwnShard shard_;
  SlotTransfers moves_{parts_};
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_BARE_NODE_H_
