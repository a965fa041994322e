// A job's part in a cluster with metadata.

#ifndef CLUSTERKIT_METADATA_PARTICIPANT_H_
#define CLUSTERKIT_METADATA_PARTICIPANT_H_

#include "absl/status/status.h"
#include "membership/command.h"
#include "membership/links.h"
#include "membership/own_departure.h"
#include "membership/part.h"
#include "metadata/control_message.h"

namespace clusterkit::metadata {

class Absences;
class CommandQueue;
class MetadataStore;

// These outlive the participant.
struct ParticipantContext {
  MetadataStore& metadata;
  CommandQueue& commands;
  const Absences& absences;
};

// Each committed version goes down to the participant, and its report goes up to the controller.
// The defaults are those of a node that is no copy of a shard, and so always a primary.
class Participant : protected Part {
 public:
  virtual ~Participant() = default;

  // --- A version goes down -----------------------------------------------------------------------
  // Returns the slots that the node table is to show of a shard whose primary is at this node.
  virtual SlotSet SlotsToShow(const ShardDescriptor& shard) const = 0;
  // Returns whether those slots have changed since the last call, without a new version.
  virtual bool TakeSlotChanges() { return false; }
  // The node table shows the peers and the slots of the applied version, which has taken `lost`
  // from this node. The node assumes its own role, and tells the program of `rebound`.
  virtual void Assume(SlotsRebound rebound, const SlotSet& lost);

  // --- A report goes up --------------------------------------------------------------------------
  // Draws the consequences of an input, and returns what the node asks of the controller.
  virtual Requests Decide();
  // Fills in the job's fields.
  virtual void Describe(Report& report) const = 0;

  // What the job still needs of a member that is about to stop or to leave.
  struct Needs {
    bool membership = false;  // The controller must not remove the member yet.
    OwnDeparture::Ties ties = {};
    bool peers = false;  // The member has business left with other members, if any of them stays.
  };
  virtual Needs NeedsBeforeDeparture() = 0;

  // Gets all commands but Forget and Recover. After a Reset that returns OK, the protocol resets
  // the node. An error means that nothing has changed.
  virtual absl::Status Execute(const Command& command);

  // --- Only a copy of a shard deals with other copies, and stands for election -------------------
  // `report` is null if the message has none. See Protocol::OnHeader for `current`.
  virtual void OnHeader(const Header& /*header*/, const Report* /*report*/, bool /*current*/) {}
  virtual void OnBody(Link& /*link*/, const Message& /*message*/) {}
  virtual void OnNewRole() {}
  virtual void OnCron() {}
  struct Standing {
    bool takes_over = false;       // An operator has had this node take over.
    bool withholds_lease = false;  // A request of this node may still take its slots away.
    bool awaits_exports = false;
    bool at_rest = true;
  };
  virtual Standing standing() const { return {}; }
  virtual SlotSet exporting() const { return {}; }  // See RecordStatus::exporting.

 protected:
  Participant(const Parts& parts, const ParticipantContext& context);
  // Gives this primary the term and the config epoch of its shard, where they are greater.
  void FollowEpochs(const ShardDescriptor& shard, ConfigEpochChanged::Cause cause);

  OwnDeparture& departure_;
  Heartbeats& heartbeats_;
  OwnRole& role_;
  MetadataStore& metadata_;
  CommandQueue& commands_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_PARTICIPANT_H_
