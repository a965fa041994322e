#include "sim/pods/guard_checker.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"

namespace clusterkit::sim {

void GuardChecker::Hold(const Pod& pod, SlotId slot, absl::Duration time) {
  const GroupHandle member = pod.Member();
  SlotGuard guard = member.Hold(slot);
  if (!guard) return;
  if (guard.slot() != slot || member.TokenFor(slot) != guard.token()) {
    world_.Break("guards-have-tokens", absl::StrCat(pod.name, " gets a guard of slot ", slot.value,
                                                    " without its token"));
  } else if (owners_.IsReleasing(pod, slot)) {
    world_.Break("guards-are-awaited", absl::StrCat(pod.name, " gets a guard of slot ", slot.value,
                                                    " after the call of revoked"));
  }
  if (time > absl::ZeroDuration())
    open_.at(&pod).all.push_back({std::move(guard), world_.now(), world_.now() + time});
}

void GuardChecker::HoldEnds(const Pod& pod, absl::Duration time) {
  constexpr size_t kMostRuns = 8;
  const std::vector<SlotRange> runs = owners_.SlotsOf(pod).Ranges();
  for (size_t i = 0; i < runs.size(); i += runs.size() / kMostRuns + 1) {
    Hold(pod, runs[i].first, time);
    Hold(pod, runs[i].last, time);
  }
  world_.Trace(pod.name, absl::StrCat("holds guards for ", absl::FormatDuration(time)));
}

// A guard whose grant has ended counts no more, also if the pod has gained its slot again.
void GuardChecker::CheckRefusal(const Pod& pod, SlotId slot) {
  const GroupHandle member = pod.Member();
  const auto is_closed = [&](SlotId one) { return member.TokenFor(one) && !member.Hold(one); };
  const auto is_awaited = [&](const Request& request) {
    const SlotGuard& guard = request.guard;
    return member.TokenFor(guard.slot()) == guard.token() && is_closed(guard.slot());
  };
  if (!is_closed(slot) || owners_.IsReleasing(pod, slot) ||
      std::ranges::any_of(open_.at(&pod).all, is_awaited))
    return;
  world_.Break("moves-go-on", absl::StrCat(pod.name, " refuses a guard of its slot ", slot.value,
                                           ", although no move waits for a guard or a release"));
}

void GuardChecker::EndDue(Requests& requests) {
  std::erase_if(requests.all, [&](const Request& request) {
    if (world_.now() < request.ends) return false;
    const bool first = std::exchange(requests.ended_at, world_.now()) != world_.now();
    if (first || request.began < requests.ended_began) requests.ended_began = request.began;
    return true;
  });
}

void GuardChecker::Probe() {
  for (const Pod* pod : world_.Living(app_)) {
    if (!pod->Runs() || pod->worker != nullptr) continue;
    // After a pause, a request may run before the node's loop has noticed the end of the lease.
    if (!pod->IsAwake()) {
      Hold(*pod, SlotId{0}, absl::ZeroDuration());
      continue;
    }
    const SlotId slot{static_cast<uint16_t>(rng_.Below(kSlotCount))};
    CheckRefusal(*pod, slot);
    EndDue(open_.at(pod));
    const absl::Duration most = world_.setup().guards;
    Hold(*pod, slot, rng_.Between({}, rng_.Chance(200) ? most : most / 10));
  }
}

const GuardChecker::Request* GuardChecker::Youngest(const Pod& pod, const Grant& grant) const {
  const Request* youngest = nullptr;
  for (const Request& request : open_.at(&pod).all) {
    if (request.guard.token() == grant.token && grant.slots.Contains(request.guard.slot()))
      youngest = &request;
  }
  return youngest;
}

void GuardChecker::OnRevoked(const Pod& pod, const Grant& grant) {
  if (const Request* request = Youngest(pod, grant)) {
    world_.Break("guards-are-awaited", absl::StrCat(pod.name, " is to release slot ",
                                                    request->guard.slot().value, " under a guard"));
  }
}

// No other member can gain the slot before this call, or `one-owner` or `grants-end-once` breaks.
void GuardChecker::OnLost(const Pod& pod, const Grant& grant) {
  const Request* request = Youngest(pod, grant);
  if (request == nullptr) return;
  if (request->guard)
    world_.Break("guards-have-tokens",
                 pod.name + " has a guard that is true after its slot's loss");
  if (!AreAllHealthy()) return;
  const bool gives_up = pod.terminating || open_.at(&pod).yielded_at >= request->began;
  const absl::Duration age = world_.now() - request->began;
  // The pod's clock may be fast.
  if (gives_up && age >= world_.setup().release_timeout * 0.98) return;
  // After a restore, a member that knows greater tokens may join at any time, and ends all grants.
  // The controller shows that first.
  const auto renews = [&](const Pod* member) {
    const std::shared_ptr<const metadata::Hosting> own = pod.Metadata(), its = member->Metadata();
    return own != nullptr && its != nullptr && its->version->cluster == own->version->cluster &&
           its->version->content->renewed_above >= grant.token;
  };
  if (owners_.fault_at() != Instant::InfinitePast() &&
      std::ranges::any_of(world_.Living(app_), renews))
    return world_.Excuse("a member has brought greater tokens");
  world_.Break("guards-are-awaited",
               absl::StrCat(pod.name, " is healthy, and loses slot ", request->guard.slot().value,
                            " under a guard that is ", absl::FormatDuration(age), " old"));
}

bool GuardChecker::AreAllHealthy() const {
  if (owners_.fault_at() == Instant::InfinitePast()) return true;
  Instant troubled = std::max(owners_.fault_at(), row_.well_since());
  for (const Pod& pod : world_.pods()) troubled = std::max(troubled, pod.troubled_until);
  return world_.now() - troubled >= kHealthyAfter;
}

int GuardChecker::CountEndless(const std::vector<Pod*>& pods) const {
  const auto is_endless = [this](const Request& request) {
    return request.ends > world_.now() + absl::Minutes(1) && request.guard;
  };
  int64_t count = 0;
  for (const Pod* pod : pods) {
    if (pod->Runs()) count += std::ranges::count_if(open_.at(pod).all, is_endless);
  }
  return static_cast<int>(count);
}

void GuardChecker::EndAll() {
  for (auto& [pod, requests] : open_) {
    for (Request& request : requests.all) request.ends = std::min(request.ends, world_.now());
  }
}

absl::Duration GuardChecker::DrainedFor(const Pod& pod) const {
  const Requests& requests = open_.at(&pod);
  return requests.ended_at == world_.now() ? world_.now() - requests.ended_began
                                           : absl::ZeroDuration();
}

std::string GuardChecker::WhyRefused(const std::vector<Pod*>& pods) const {
  std::string why;
  for (const Pod* pod : pods) {
    const GroupHandle member = pod->Member();
    owners_.SlotsOf(*pod).ForEach([&](SlotId slot) {
      if (why.empty() && !member.Hold(slot))
        why = absl::StrCat(pod->name, " refuses a guard of its slot ", slot.value);
    });
  }
  return why;
}

}  // namespace clusterkit::sim
