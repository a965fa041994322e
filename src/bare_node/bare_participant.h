// A bare node in a cluster with metadata.

#ifndef CLUSTERKIT_BARE_NODE_BARE_PARTICIPANT_H_
#define CLUSTERKIT_BARE_NODE_BARE_PARTICIPANT_H_

#include "bare_node/candidacy.h"
#include "bare_node/exports.h"
#include "bare_node/in_sync.h"
#include "bare_node/own_shard.h"
#include "bare_node/slot_commands.h"
#include "metadata/participant.h"

namespace clusterkit::metadata {

// The metadata says which role the node has in its shard. The node itself asks for each change of
// that shard: an election (Candidacy), an in-sync set (InSync), or other slots (SlotCommands and
// Exports).
class BareParticipant final : public Participant {
 public:
  BareParticipant(const BareParts& parts, const ParticipantContext& context);

  SlotSet SlotsToShow(const ShardDescriptor& shard) const override;
  bool TakeSlotChanges() override { return slot_commands_.EndHiding(); }
  void Assume(SlotsRebound rebound, const SlotSet& lost) override;
  Requests Decide() override;
  void Describe(Report& report) const override { report.copy = shard_.copy.status().copy; }
  Needs NeedsBeforeDeparture() override;
  absl::Status Execute(const Command& command) override;
  void OnHeader(const Header& header, const Report* report, bool current) override;
  void OnBody(Link& link, const Message& message) override;
  void OnNewRole() override { candidacy_.OnNewRole(); }
  void OnCron() override { slot_commands_.OnCron(); }
  Standing standing() const override;
  SlotSet exporting() const override { return exports_.exporting(); }

 private:
  // These two return whether this process has won an election.
  bool PlaceSelf();
  bool Lead(const ShardDescriptor& shard, bool new_history);
  void Promote(const ShardDescriptor& shard);
  void Follow(const ShardDescriptor& shard, RoleChanged::Cause move);
  absl::Status OverruleDataGuard();

  const BareParts& parts_;
  OwnShard& shard_;
  Candidacy candidacy_;
  InSync in_sync_;
  Exports exports_;
  SlotCommands slot_commands_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_BARE_NODE_BARE_PARTICIPANT_H_
