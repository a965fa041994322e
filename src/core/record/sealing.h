// Sealing is a node's part in the agreement on the first version of its cluster's metadata.

#ifndef CLUSTERKIT_SRC_CORE_RECORD_SEALING_H_
#define CLUSTERKIT_SRC_CORE_RECORD_SEALING_H_

#include <cstdint>
#include <memory>

#include "core/part.h"
#include "core/record/agreement.h"
#include "engine/record/note.h"

namespace clusterkit::record {

inline Ballot BallotOf(const Version& first) { return {first.content->round, first.cluster}; }

inline bool TakesPart(const Version& first, const NodeId& node) {
  const Member* member = first.content->Find(node);
  return member != nullptr && member->seat.life == kFoundingLife;
}

// One node proposes a first version. Each node that saves the version is sealed, and takes no
// other. The controller commits the version as in force when all nodes that it names are sealed,
// and otherwise as abandoned. A node that declines, or sees the attempt abandoned, shows a greater
// ballot, which unseals the others. Model: verification/switch.pml.
class Sealing : private Part {
 public:
  Sealing(const Platform& platform, const Saved& saved);

  // Null: the node is not sealed.
  Agreement* agreement() const { return agreement_.get(); }
  const Version& first() const { return *agreement_->state().committed; }  // REQUIRES: sealed.
  absl::Duration SealedFor() const { return now_ - sealed_at_; }           // Likewise.
  const Ballot& ballot() const { return ballot_; }
  uint64_t store() const { return store_; }  // Saved::store.

  // Hands the note to the agreement, if it is about this node's seal. Returns whether it is.
  bool Shares(const NodeId& from, const Note& note);
  // Ends the seal if the note shows that its attempt has failed. Returns the version that this node
  // is asked to seal now, or null. Answer that with Begin() or Decline().
  VersionPtr OnNote(const NodeId& from, const Note& note);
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
  std::unique_ptr<Agreement> TakeAgreement() { return std::move(agreement_); }

  // Fills in the ballot and, once the seal is durable, the note of consensus.
  void Address(Note& note, const NodeId& peer, bool durable) const;
  Saved ToSave() const;

 private:
  void ChangeBallot(const Ballot& ballot);

  const Platform& platform_;
  Ballot ballot_, durable_ballot_;
  uint64_t ballot_save_ = 0;
  uint64_t store_;
  std::unique_ptr<Agreement> agreement_;
  Instant sealed_at_ = now_;
  Instant next_attempt_ = now_;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_CORE_RECORD_SEALING_H_
