#include "group/grants.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "group/guard_counts.h"
#include "slots/slot_sets.h"

namespace clusterkit {

Grants::~Grants() {
  LoseAll();
  Watch(nullptr);
  dispatcher_.holders_[holder_] = nullptr;
}

// The node tells the voters of a revoked lease at once, and its view may wait for the disk.
void Grants::Watch(std::shared_ptr<const ServeLease> lease) {
  if (lease_ != nullptr) lease_->WhenRevoked(nullptr);
  lease_ = std::move(lease);
  if (lease_ == nullptr) return;
  lease_->WhenRevoked([this] { dispatcher_.table()->SetLease(holder_, Instant::InfinitePast()); });
}

bool Grants::Renew(const std::shared_ptr<const ServeLease>& lease, Instant until, Instant now) {
  const bool lapsed = lease != lease_ || now >= std::min(until, until_);
  const bool loses = lapsed && !held_.Empty();
  if (loses) LoseAll();
  if (lease != lease_) Watch(lease);
  if (std::exchange(until_, until) != until || lapsed)
    dispatcher_.table()->SetLease(holder_, until);
  leased_ = now < until;
  return !loses;
}

bool Grants::Collect(Instant now) {
  const bool drained = CollectDrains(now);
  const size_t ended = std::erase_if(revocations_, [&](const Revocation& revocation) {
    const bool released = revocation.release->given();
    if (!released && now < revocation.deadline) return false;
    revocation.release->Withdraw(revocation.slots);
    End(revocation.slots);
    if (released) return true;
    dispatcher_.Say(absl::DeadlineExceededError(
        "the handler revoked has not called release in time, so the slots move on without "
        "it: call release, or raise GrantHandlers::release_timeout"));
    return true;
  });
  return drained || ended > 0;
}

bool Grants::CollectDrains(Instant now) {
  bool any = false;
  for (const Drain& drain : std::exchange(drains_, {})) {
    const SlotSet guarded = dispatcher_.ports_.guards->Guarded(drain.slots);
    if (!guarded.Empty() && now < drain.deadline) {
      drains_.push_back(drain);
      continue;
    }
    any = true;
    // No time may be left for `revoked`, but a host without `lost` has to hear of the end, too.
    const bool late = now >= drain.deadline && dispatcher_.handlers().lost;
    late ? Lose(drain.slots) : Revoke(drain.slots, drain.deadline);
    if (guarded.Empty()) continue;
    dispatcher_.Say(absl::DeadlineExceededError(absl::StrCat(
        "a guard of slot ", guarded.Ranges().front().first.value, " has not ended within ",
        absl::FormatDuration(dispatcher_.handlers().release_timeout),
        ", so the slots move on without it: end each guard with its request, or raise "
        "GrantHandlers::release_timeout")));
  }
  return any;
}

void Grants::BeginMove(SlotSet slots, Instant deadline) {
  GuardCounts* const guards = dispatcher_.ports_.guards;
  if (guards == nullptr) return Revoke(slots, deadline);
  slots = Common(slots, held_);
  for (const Drain& drain : drains_) slots.Remove(drain.slots);
  for (const Revocation& revocation : revocations_) slots.Remove(revocation.slots);
  guards->Close(slots);
  if (guards->Guarded(slots).Empty()) return Revoke(slots, deadline);
  drains_.push_back({slots, deadline});
}

void Grants::Revoke(const SlotSet& slots, Instant deadline) {
  if (!dispatcher_.handlers().revoked) return Lose(slots);
  for (const Grant& grant : Take(slots))
    revocations_.push_back({grant.slots, dispatcher_.Revoked(grant, holder_), deadline});
}

void Grants::Assign(const SlotSet& kept, const SlotSet& leaving, uint64_t token, Instant deadline) {
  SlotSet gone = held_;
  gone.Remove(kept);
  gone.Remove(leaving);
  Lose(gone);
  if (leaving.Intersects(held_)) BeginMove(leaving, deadline);
  Grant gained{kept, token};
  gained.slots.Remove(held_);
  if (!leased_ || gained.slots.Empty()) return;
  held_.Add(gained.slots);
  granted_[token].Add(gained.slots);
  dispatcher_.table()->Set(gained.slots, holder_, token);
  if (!listener_.on_gain) return dispatcher_.Gained(gained);
  for (const Grant& part : listener_.on_gain(gained)) dispatcher_.Gained(part);
}

void Grants::Lose(const SlotSet& slots) {
  if (!slots.Intersects(held_)) return;
  for (Revocation& revocation : revocations_) {
    revocation.slots.Remove(slots);
    revocation.release->Withdraw(slots);
  }
  for (Drain& drain : drains_) drain.slots.Remove(slots);
  End(slots);
  std::erase_if(drains_, [](const Drain& one) { return one.slots.Empty(); });
  std::erase_if(revocations_, [](const Revocation& one) { return one.slots.Empty(); });
  for (const Grant& grant : Take(slots)) dispatcher_.Lost(grant);
}

void Grants::End(const SlotSet& slots) {
  dispatcher_.table()->Clear(slots, holder_);
  if (listener_.on_overruled) listener_.on_overruled(dispatcher_.ports_.guards->Guarded(slots));
  if (dispatcher_.ports_.guards != nullptr) dispatcher_.ports_.guards->Reset(slots);
  held_.Remove(slots);
}

std::vector<Grant> Grants::Take(const SlotSet& slots) {
  std::vector<Grant> taken;
  for (auto& [token, granted] : granted_) {
    if (!granted.Intersects(slots)) continue;
    taken.push_back({Common(granted, slots), token});
    granted.Remove(slots);
  }
  if (!taken.empty())
    std::erase_if(granted_, [](const auto& entry) { return entry.second.Empty(); });
  return taken;
}

std::optional<Instant> Grants::DrainDeadline(SlotId slot) const {
  for (const Drain& drain : drains_) {
    if (drain.slots.Contains(slot)) return drain.deadline;
  }
  return std::nullopt;
}

Instant Grants::NextDeadline() const {
  Instant next = leased_ ? until_ : Instant::InfiniteFuture();
  for (const Drain& drain : drains_) next = std::min(next, drain.deadline);
  for (const Revocation& revocation : revocations_) next = std::min(next, revocation.deadline);
  return next;
}

}  // namespace clusterkit
