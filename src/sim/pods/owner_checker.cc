#include "sim/pods/owner_checker.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "slots/slot_sets.h"

namespace clusterkit::sim {
namespace {

SlotId LeastSlot(const SlotSet& slots) { return slots.Ranges().front().first; }

}  // namespace

void OwnerChecker::OnGained(Pod& pod, const Grant& grant) {
  const FoundedGroup* group = groups_.Look(pod);
  if (group == nullptr || group->app != app_)
    return world_.Break("applications-stay-apart",
                        pod.name + " gains slots of no group of its own");
  last_call_ = world_.now();
  if (world_.tracing()) {
    world_.Trace(pod.name, absl::StrCat("gains ", grant.slots.Count(), " slots with token ",
                                        grant.token, " in group ", group->number));
  }
  Holder& holder = holders_.at(&pod);
  for (const Held& held : holder.held) {
    if (!held.releasing && held.grant.slots.Intersects(grant.slots))
      world_.Break("grants-end-once", pod.name + " gains a slot twice");
  }
  const FoundedGroup* former = std::exchange(holder.gained_in, group);
  if (former != nullptr && former != group) holder.changed_group = world_.now();
  holder.held.push_back({grant, LeastSlot(grant.slots), group});
  holder.busy_until = std::max(holder.busy_until, world_.now()) + pod.gained_takes;
  Refresh(pod);
  // A paused process counts, because it may go on at any time.
  for (const Pod* other : world_.Living(app_)) {
    if (other == &pod || !other->Runs()) continue;
    Refresh(*other);
    JudgeOverlap(pod, *other);
  }
  tokens_.OnGained(pod, *group, grant);
}

void OwnerChecker::OnEnded(const Pod& pod, const Grant& grant, const char* how) {
  last_call_ = world_.now();
  if (world_.tracing()) {
    world_.Trace(pod.name,
                 absl::StrCat(how, " ", grant.slots.Count(), " slots with token ", grant.token));
  }
  SlotSet unknown = grant.slots;
  std::vector<Held>& all = holders_.at(&pod).held;
  for (Held& held : all) {
    if (held.releasing || held.grant.token != grant.token) continue;
    unknown.Remove(held.grant.slots);
    held.grant.slots.Remove(grant.slots);
    if (!held.grant.slots.Empty()) held.first = LeastSlot(held.grant.slots);
  }
  std::erase_if(all, [](const Held& held) { return held.grant.slots.Empty(); });
  if (unknown.Empty()) return;
  world_.Break("grants-end-once",
               absl::StrCat(pod.name, " ", how, " slot ", LeastSlot(unknown).value,
                            ", which it lacks with token ", grant.token));
}

void OwnerChecker::OnRevoked(const Pod& pod, const Grant& grant) {
  Holder& holder = holders_.at(&pod);
  const FoundedGroup* group = holder.held.empty() ? nullptr : holder.held.back().group;
  OnEnded(pod, grant, "is to release");
  // A part of these slots may be taken away without a further call, so each run stands alone.
  for (const SlotRange& run : grant.slots.Ranges())
    holder.held.push_back({{SlotSet::Of(run), grant.token}, run.first, group, /*releasing=*/true});
}

// The handlers of a Group wait for each other on a thread of their own, and the node goes on.
void OwnerChecker::ReleaseLater(Pod& pod, const Grant& grant, absl::Duration drained,
                                absl::AnyInvocable<void() &&> release) {
  const Holder& holder = holders_.at(&pod);
  const absl::Duration queued = std::max(holder.busy_until - world_.now(), absl::ZeroDuration());
  const absl::Duration delay = queued + pod.release_takes;
  const bool in_time = drained + delay < world_.setup().release_timeout * 0.9;
  const auto later = std::make_shared<decltype(release)>(std::move(release));
  pod.machine->After(delay, [=, this, &pod, slot = LeastSlot(grant.slots), token = grant.token] {
    const bool undisturbed = fault_at_ == Instant::InfinitePast();
    if (in_time && undisturbed && pod.machine->node()->TokenFor(slot) != token)
      world_.Break("release-first", pod.name + " has lost a token before its release");
    std::move (*later)();
  });
}

void OwnerChecker::OnExit(const Pod& pod) {
  if (!std::ranges::all_of(holders_.at(&pod).held, &Held::releasing))
    world_.Break("grants-end-once", pod.name + " exits, and no handler has heard of its slots");
}

void OwnerChecker::Refresh(const Pod& pod) {
  Holder& holder = holders_.at(&pod);
  const Node& node = *pod.machine->node();
  const auto lasts = [&](const Held& held) {
    return node.TokenFor(held.first) == held.grant.token;
  };
  std::erase_if(holder.held, [&](const Held& held) { return held.releasing && !lasts(held); });
  holder.answering = {};
  holder.group = nullptr;
  for (const Held& held : holder.held) {
    if (!lasts(held)) continue;
    holder.answering.Add(held.grant.slots);
    holder.group = held.group;
  }
}

void OwnerChecker::CheckTold(const Pod& pod) {
  Holder& holder = holders_.at(&pod);
  for (Held& held : holder.held) {
    const bool ended = !holder.answering.Contains(held.first);
    if (std::exchange(held.untold, ended) && ended)
      world_.Break("grants-end-once", pod.name + " has lost a token, and no handler was called");
  }
  const SlotId any{static_cast<uint16_t>(world_.now().since_origin / absl::Milliseconds(100) *
                                         7919 % kSlotCount)};
  const auto has = [&](const Held& held) { return held.grant.slots.Contains(any); };
  if (pod.machine->node()->TokenFor(any) && std::ranges::none_of(holder.held, has))
    world_.Break("grants-end-once", pod.name + " has a token for a slot that it has not gained");
}

void OwnerChecker::JudgeOverlap(const Pod& one, const Pod& other) {
  const Holder &first = holders_.at(&one), &second = holders_.at(&other);
  if (!first.answering.Intersects(second.answering)) return;
  const std::vector<SlotRange> runs = Common(first.answering, second.answering).Ranges();
  const auto doubled = std::ranges::find_if(runs, [&](const SlotRange& run) {
    return one.machine->node()->TokenFor(run.first) && other.machine->node()->TokenFor(run.first);
  });
  if (doubled == runs.end()) return;
  const std::string both =
      absl::StrCat(one.name, " and ", other.name, " both own slot ", doubled->first.value);
  if (world_.setup().arbiter || first.group == second.group) return world_.Break("one-owner", both);
  if (const std::string why = GroupChecker::WhyAvoidable(*first.group, *second.group); !why.empty())
    return world_.Break("one-owner", absl::StrCat(both, " in two groups, although ", why));
  OnFault();
  world_.Excuse("a second group was unavoidable");
  // Two pods that reached each other within one group did not thereby connect two groups.
  const absl::Duration known =
      world_.now() -
      std::max({PodWorld::InTouchSince(one, other), first.group->seen_at, second.group->seen_at,
                PodWorld::ListedSince(one, other), PodWorld::ListedSince(other, one),
                first.changed_group, second.changed_group});
  world_.result().doubled = std::max(world_.result().doubled, known);
  if (known > kMergeBound) {
    world_.Break("groups-merge", absl::StrCat(both, ", ", absl::FormatDuration(kMergeBound),
                                              " after their groups could find each other"));
  }
}

void OwnerChecker::Probe() {
  tokens_.WatchControllers(app_);
  SlotSet owned;
  std::vector<const Pod*> owners;
  for (const Pod* pod : world_.Living(app_)) {
    if (!pod->Runs()) continue;
    Refresh(*pod);
    if (pod->IsAwake()) CheckTold(*pod);
    const Holder& holder = holders_.at(pod);
    if (holder.group == nullptr) continue;
    tokens_.OnOwning(*pod);
    if (owned.Intersects(holder.answering)) {
      for (const Pod* other : owners) JudgeOverlap(*pod, *other);
    }
    owned.Add(holder.answering);
    owners.push_back(pod);
  }
  unowned_ = kSlotCount - owned.Count();
}

bool OwnerChecker::Owns(const Pod& pod) const {
  return pod.Runs() && holders_.at(&pod).group != nullptr;
}

bool OwnerChecker::IsReleasing(const Pod& pod, SlotId slot) const {
  return std::ranges::any_of(holders_.at(&pod).held, [&](const Held& held) {
    return held.releasing && held.grant.slots.Contains(slot) &&
           pod.machine->node()->TokenFor(slot) == held.grant.token;
  });
}

std::string OwnerChecker::WhyUnsettled(const std::vector<Pod*>& pods) const {
  const Pod* first = nullptr;
  for (const Pod* pod : pods) {
    if (!Owns(*pod)) continue;
    if (first == nullptr) first = pod;
    const Holder& holder = holders_.at(pod);
    if (holder.group != holders_.at(first).group)
      return absl::StrCat(pod->name, " and ", first->name, " are in two groups");
    for (const Held& held : holder.held) {
      const std::string why = tokens_.WhyTooSmall(*holder.group, held.grant.token);
      if (!why.empty()) return absl::StrCat("at ", pod->name, " ", why);
    }
  }
  return "";
}

}  // namespace clusterkit::sim
