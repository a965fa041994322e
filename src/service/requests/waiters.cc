#include "service/requests/waiters.h"

#include <algorithm>
#include <iterator>

namespace clusterkit {
namespace {

constexpr absl::Duration kBetweenLooksAtCallers = absl::Seconds(1);

}  // namespace

void Waiters::Add(Request& request, WaitingRead& read) {
  waited_.Add(request.slot);
  expire_at_ = std::min({expire_at_, read.until, request.done.begun + kBetweenLooksAtCallers});
  slots_[request.slot].current[{std::move(request.data), std::move(read.until_not)}].push_back(
      {std::move(read.done), read.until, std::move(request.caller)});
  replies_.Add(read.on_waiting, Outcome());
}

void Waiters::MarkStale(SlotId slot) {
  const auto found = slots_.find(slot);
  Slot& waiting = found->second;
  if (std::exchange(waiting.queued, true)) {
    waiting.changed_again = true;
  } else {
    waiting.stale.swap(waiting.current);
    stale_.push_back(found);
  }
}

void Waiters::ReviewNext(absl::FunctionRef<void(SlotId slot, const std::string& query,
                                                const std::string& answer, Group& group)>
                             review) {
  const Slots::iterator found = stale_.front();
  stale_.pop_front();
  Slot& waiting = found->second;
  if (!waiting.stale.empty()) {
    Groups::node_type group = waiting.stale.extract(waiting.stale.begin());
    review(found->first, group.key().first, group.key().second, group.mapped());
    if (!group.mapped().empty()) {
      // Later reads may have formed the same group meanwhile.
      auto [same, is_new, rest] = waiting.current.insert(std::move(group));
      if (!is_new) std::ranges::move(rest.mapped(), std::back_inserter(same->second));
    }
  }
  if (waiting.stale.empty() && std::exchange(waiting.changed_again, false))
    waiting.stale.swap(waiting.current);
  waiting.queued = !waiting.stale.empty();
  waiting.queued ? stale_.push_back(found) : EraseIfUnused(found);
}

void Waiters::EraseIfUnused(Slots::iterator slot) {
  if (slot->second.queued || !slot->second.current.empty()) return;
  waited_.Remove(slot->first);
  slots_.erase(slot);
}

Service::Done Waiters::Join(Group& group) {
  return [group = std::exchange(group, {})](const Outcome& outcome) mutable {
    for (Waiter& waiter : group) waiter.done(outcome);
  };
}

void Waiters::Refuse(Group& group, const char* why) {
  Callback all{Join(group)};
  replies_.Fail(all, /*write=*/false, why);
}

void Waiters::RefuseAllBut(const SlotSet& served, const char* why) {
  if (slots_.empty()) return;
  SlotSet lost = waited_;
  lost.Remove(served);
  lost.ForEach([&](SlotId slot) {
    const auto found = slots_.find(slot);
    for (Groups* groups : {&found->second.current, &found->second.stale}) {
      for (auto& [key, group] : std::exchange(*groups, {})) Refuse(group, why);
    }
    EraseIfUnused(found);
  });
}

void Waiters::Tick(Instant now) {
  std::exchange(postponed_, {}).ForEach([this](SlotId slot) { OnChange(slot); });
  if (now < expire_at_) return;
  expire_at_ = now + kBetweenLooksAtCallers;
  const auto expire = [&](Groups::value_type& entry) {
    Group over;
    std::erase_if(entry.second, [&](Waiter& waiter) {
      if (now < waiter.until && !waiter.caller.HasCancelled()) {
        expire_at_ = std::min(expire_at_, waiter.until);
        return false;
      }
      over.push_back(std::move(waiter));
      return true;
    });
    if (over.empty()) return;
    Callback all{Join(over)};
    replies_.Add(all, {Outcome::Kind::kDone, entry.first.second, {}});
    if (entry.second.size() < entry.second.capacity() / 4) entry.second.shrink_to_fit();
  };
  for (auto next = slots_.begin(); next != slots_.end();) {
    const auto slot = next++;
    for (Groups* groups : {&slot->second.current, &slot->second.stale}) {
      std::ranges::for_each(*groups, expire);
      std::erase_if(*groups, [](const auto& entry) { return entry.second.empty(); });
    }
    EraseIfUnused(slot);
  }
}

}  // namespace clusterkit
