// Which slots a member gives up when the controller asks for them.

#ifndef CLUSTERKIT_SRC_NODE_GRANTS_BALANCE_DRAIN_H_
#define CLUSTERKIT_SRC_NODE_GRANTS_BALANCE_DRAIN_H_

#include <cstdint>

#include "absl/time/time.h"
#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "model/partitions.h"
#include "node/grants/guard_counts.h"

namespace clusterkit {

// A move for balance overrules no guard. The member closes the slots, gives up those that drain,
// and opens the others again. The controller then asks anew for what it still wants.
//
// Slots that have not drained in half of the release timeout are only set ajar by the next moves,
// and closed at growing intervals. Closing is needed for guards that overlap without an end.
//
// Loop thread only.
class BalanceDrain {
 public:
  // The slots that have drained wait so long for the others, so that one move takes most slots.
  static constexpr absl::Duration kForStragglers = absl::Milliseconds(250);

  // `guards` outlives this.
  BalanceDrain(GuardCounts& guards, Partitions partitions, absl::Duration release_timeout)
      : guards_(guards), partitions_(partitions), release_timeout_(release_timeout) {}

  // Begins to drain `slots` for the revocation `at`. They are whole partitions, and held.
  void Begin(uint64_t at, const SlotSet& slots, Instant now);
  // Call it after the end of a guard, and at NextDeadline(). Returns whether it has just decided.
  bool Advance(const SlotSet& held, Instant now);
  // Decides at once, and opens no slot: the member gives all slots up.
  void Hurry();
  // There is no revocation, or no slot is held. Opens the slots that were still draining.
  void End();

  uint64_t at() const { return at_; }  // Zero after End().
  bool decided() const { return decided_; }
  const SlotSet& kept() const { return kept_; }  // All slots of Begin() until the decision.
  Instant deadline() const { return began_ + release_timeout_; }  // For the host's release.
  Instant NextDeadline() const { return decided_ ? Instant::InfiniteFuture() : next_look_; }

 private:
  SlotSet Guarded() const { return partitions_.SlotsOf(guards_.Guarded(kept_)); }

  GuardCounts& guards_;
  const Partitions partitions_;
  const absl::Duration release_timeout_;
  uint64_t at_ = 0;
  bool decided_ = true;
  SlotSet kept_;
  Instant began_, next_look_;
  // The slots that have outlasted a whole drain, and until when they are not closed again.
  SlotSet busy_;
  Instant spared_until_;
  absl::Duration spared_for_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_NODE_GRANTS_BALANCE_DRAIN_H_
