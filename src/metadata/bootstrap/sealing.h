// Sealing is a node's part in the agreement on the first version of its cluster's metadata.

#ifndef CLUSTERKIT_METADATA_BOOTSTRAP_SEALING_H_
#define CLUSTERKIT_METADATA_BOOTSTRAP_SEALING_H_

#include <cstdint>
#include <memory>

#include "membership/part.h"
#include "metadata/control_message.h"
#include "metadata/raft_driver.h"

namespace clusterkit::metadata {

inline Ballot BallotOf(const Version& first) { return {first.content->round, first.cluster}; }

inline bool TakesPart(const Version& first, const NodeId& node) {
  const Member* member = first.content->Find(node);
  return member != nullptr && member->id.storage_id == kInitialStorageId;
}

// One node proposes a first version. Each node that saves the version is sealed, and takes no
// other. The controller commits the version as in force when all nodes that it names are sealed,
// and otherwise as abandoned. A node that declines, or sees the attempt abandoned, shows a greater
// ballot, which unseals the others. Model: verification/switch.pml.
class Sealing : private Part {
 public:
  Sealing(const Parts& parts, const Saved& saved);

  // Null: the node is not sealed.
  RaftDriver* raft_driver() const { return raft_driver_.get(); }
  const Version& first() const { return *raft_driver_->state().committed; }  // REQUIRES: sealed.
  absl::Duration SealedFor() const { return now_ - sealed_at_; }             // Likewise.
  const Ballot& ballot() const { return ballot_; }
  uint64_t store() const { return store_; }  // Saved::store.

  // Hands the message to the agreement, if it is about this node's seal. Returns whether it is.
  bool Shares(const NodeId& from, const ControlMessage& message);
  // Ends the seal if the message shows that its attempt has failed. Returns the version that this
  // node is asked to seal now, or null. Answer that with Begin() or Decline().
  VersionPtr OnMessage(const NodeId& from, const ControlMessage& message);
  // Returns false for a while after each attempt. True begins the next.
  bool MayPropose();
  void Propose(const VersionPtr& first);
  void Begin(const VersionPtr& first);
  // Shows a ballot above `over`. That ends this node's seal, and tells the others to end theirs.
  void Decline(const Ballot& over);
  // Ends the seal by an operator's word.
  void Break();
  // Whether the controller has waited long enough for the last seals.
  bool IsOverdue() const;
  void OnSaved();
  std::unique_ptr<RaftDriver> TakeAgreement() { return std::move(raft_driver_); }

  // Fills in the ballot and, once the seal is durable, the message of consensus.
  void Address(ControlMessage& message, const NodeId& peer, bool durable) const;
  Saved ToSave() const;

 private:
  void ChangeBallot(const Ballot& ballot);

  const Parts& parts_;
  Ballot ballot_, durable_ballot_;
  uint64_t ballot_save_ = 0;
  uint64_t store_;
  std::unique_ptr<RaftDriver> raft_driver_;
  Instant sealed_at_ = now_;
  Instant next_attempt_ = now_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_BOOTSTRAP_SEALING_H_
