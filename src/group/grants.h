// The slots that rest on one lease, from their gain to their end.

#ifndef CLUSTERKIT_GROUP_GRANTS_H_
#define CLUSTERKIT_GROUP_GRANTS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "group/grant_dispatcher.h"

namespace clusterkit {

// Keeps the table of tokens in step with the calls to the host. Loop thread only.
class Grants {
 public:
  // A member of a group keeps track of its slots' state by these. Both may be null.
  struct Listener {
    std::function<std::vector<Grant>(const Grant&)> on_gain;  // Returns what the host is to hear.
    std::function<void(const SlotSet&)> on_overruled;         // These slots end under open guards.
  };

  // `dispatcher` outlives this.
  explicit Grants(GrantDispatcher& dispatcher, Listener listener = {})
      : dispatcher_(dispatcher), listener_(std::move(listener)), holder_(dispatcher.Enter(this)) {}
  Grants(const Grants&) = delete;
  Grants& operator=(const Grants&) = delete;
  ~Grants();

  // Call it often, and at NextDeadline(). Returns false if slots have ended with their lease. A
  // lease that has once run out here counts as over, so TokenFor never resumes without a `gained`.
  bool Renew(const std::shared_ptr<const ServeLease>& lease, Instant until, Instant now);
  // Moves the revocations on whose guards have ended, and ends those that are released or overdue.
  // Returns whether there was one.
  bool Collect(Instant now);
  // Revokes `leaving`, with a deadline, and ends what else is not `kept`. While the lease holds,
  // the slots of `kept` that are new get `token`.
  void Assign(const SlotSet& kept, const SlotSet& leaving, uint64_t token, Instant deadline);
  void Lose(const SlotSet& slots);
  void LoseAll() { Lose(SlotSet(held_)); }

  bool leased() const { return leased_; }
  const SlotSet& held() const { return held_; }  // With those that are not released yet.
  // Of a slot that is held, whatever the lease says, or else zero. It only reads.
  uint64_t TokenOf(SlotId slot) const {
    return held_.Contains(slot) ? dispatcher_.table()->TokenOf(slot) : 0;
  }
  // When the wait of the slot's move for guards ends. Empty: no move waits for guards of the slot.
  std::optional<Instant> DrainDeadline(SlotId slot) const;
  Instant NextDeadline() const;

 private:
  // A planned move first waits for the guards of its slots, and then for the host's release.
  struct Drain {
    SlotSet slots;
    Instant deadline;
  };
  struct Revocation {
    SlotSet slots;
    std::shared_ptr<GrantDispatcher::Release> release;
    Instant deadline;
  };

  void BeginMove(SlotSet slots, Instant deadline);
  bool CollectDrains(Instant now);
  void Revoke(const SlotSet& slots, Instant deadline);
  // Takes these slots out of `granted_`.
  std::vector<Grant> Take(const SlotSet& slots);
  void End(const SlotSet& slots);
  void Watch(std::shared_ptr<const ServeLease> lease);

  GrantDispatcher& dispatcher_;
  const Listener listener_;
  const TokenTable::Holder holder_;
  std::shared_ptr<const ServeLease> lease_;
  Instant until_ = Instant::InfinitePast();
  bool leased_ = false;
  SlotSet held_;
  std::map<uint64_t, SlotSet> granted_;  // By token. These still end in a call.
  std::vector<Drain> drains_;
  std::vector<Revocation> revocations_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_GRANTS_H_
