// The state of a member's slots, from its arrival to its end.
//
// Custody knows where each slot's state is, and this class acts on that. It holds a gain back until
// the state is here, fetches the state or empties the slot, keeps released state for the next
// owner, and has the program drop what nobody can need any more. For a worker without such state it
// only tells the origin of each grant.

#ifndef CLUSTERKIT_GROUP_SLOT_STATES_H_
#define CLUSTERKIT_GROUP_SLOT_STATES_H_

#include <deque>
#include <utility>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "group/custody.h"
#include "group/state_transfer.h"
#include "metadata/hosting.h"
#include "slots/partitions.h"

namespace clusterkit {

// Loop thread only.
class SlotStates {
 public:
  // `links` and `calls` outlive this.
  SlotStates(MemberLinks& links, WorkerCalls& calls, Partitions partitions,
             absl::Duration release_timeout)
      : links_(links), calls_(calls), partitions_(partitions), patience_(release_timeout) {}

  // Takes in the metadata. `held` is as in Grants.
  void Follow(const metadata::Hosting& hosting, const NodeId& self, const SlotSet& held,
              Instant now);
  // Prepares the `wanted` slots, and returns those that the member may hold now.
  SlotSet Prepare(const SlotSet& wanted, const SlotSet& held);
  // Returns the grant, divided by the origins of its slots.
  std::vector<Grant> OnGained(const Grant& grant);
  // The grant of these slots has ended under an open guard, whose request may still change them.
  void Withhold(const SlotSet& slots);
  // The program does not answer, so nothing can be imported or exported.
  void OnHang();
  // Returns false, and does nothing, while the state of one of these slots is half-way here.
  bool Release(const SlotSet& slots, Instant now);
  std::vector<metadata::Succession> Successions(const SlotSet& own) const {
    return custody_.Successions(self_, own);
  }
  // The member has given its group up for another.
  void Reset();

  // A message waits for this slot.
  void Hurry(SlotId slot);
  bool OnPacket(LinkId link, const Packet& packet, Instant now);
  void OnLinkEnd(LinkId link) { importer_.OnLinkEnd(link); }
  // Call it after each input, and at least twice a second. Returns whether there are news.
  bool Advance(const ClusterView& view, Instant now);

  // Returns whether Prepare() or Release() may have another result by now.
  bool TakeNews();
  // Whether another member may still fetch state here.
  bool Lingers(Instant now) const;
  void TellWhatIsLeft() const;  // The member ends.

 private:
  SlotSet Offered() const;
  void Empty(const SlotSet& slots);
  void DropLeftovers();

  MemberLinks& links_;
  WorkerCalls& calls_;
  const Partitions partitions_;
  const absl::Duration patience_;
  NodeId self_;
  Custody custody_;
  StateImporter importer_{custody_, links_, calls_, patience_};
  StateExporter exporter_{custody_, links_, calls_, patience_};
  SlotSet occupied_;              // The program may have state of these slots.
  std::deque<SlotSet> emptying_;  // The calls of Drop for which a gain waits.
  SlotSet awaited_, urgent_;  // The slots whose state is elsewhere, and those that messages need.
  SlotSet claimed_;           // The offered slots that another member owns.
  Instant offered_at_ = Instant::InfinitePast();  // When slots were last offered or claimed.
  bool news_ = false, tidy_ = true;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_SLOT_STATES_H_
