#include "node/grants/balance_drain.h"

#include <algorithm>

#include "model/slot_sets.h"

namespace clusterkit {

void BalanceDrain::Begin(uint64_t at, const SlotSet& slots, Instant now) {
  End();
  at_ = at;
  decided_ = false;
  kept_ = slots;
  began_ = now;
  busy_ = Common(busy_, slots);
  if (busy_.Empty()) spared_for_ = absl::ZeroDuration();
  if (now >= spared_until_) busy_ = {};
  SlotSet others = slots;
  others.Remove(busy_);
  guards_.Close(others);
  guards_.SetAjar(busy_);
}

bool BalanceDrain::Advance(const SlotSet& held, Instant now) {
  if (decided_) return false;
  kept_ = Common(kept_, held);
  const Instant end = began_ + release_timeout_ / 2;
  const Instant stragglers_end = std::min(began_ + kForStragglers, end);
  next_look_ = now < stragglers_end ? stragglers_end : end;
  const SlotSet guarded = Guarded();
  const bool fruitless = !guarded.Empty() && guarded == kept_;
  const bool has_stragglers = Common(guarded, busy_) != guarded;
  if (fruitless ? now < end : has_stragglers && now < stragglers_end) return false;
  if (fruitless && busy_ != kept_) {
    busy_ = kept_;
    spared_for_ = std::clamp(2 * spared_for_, 6 * release_timeout_, 60 * release_timeout_);
    spared_until_ = now + spared_for_;
  }
  // A slot that is ajar may have got a guard since the count.
  SlotSet drained = kept_;
  drained.Remove(guarded);
  guards_.Close(drained);
  drained.Remove(partitions_.SlotsOf(guards_.Guarded(drained)));
  kept_.Remove(drained);
  guards_.Open(kept_);
  decided_ = true;
  return true;
}

void BalanceDrain::Hurry() {
  busy_ = {};
  if (decided_) return;
  guards_.Close(kept_);
  kept_ = Guarded();
  decided_ = true;
}

void BalanceDrain::End() {
  if (at_ == 0) return;
  if (!decided_) guards_.Open(kept_);
  at_ = 0;
  decided_ = true;
  kept_ = {};
}

}  // namespace clusterkit
